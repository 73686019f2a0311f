# Unit tests of the alert rules, for `promtool test rules`. Series have one value every 15 seconds.
rule_files: [../../../config/monitoring/alerts.yml]
evaluation_interval: 15s

tests:
  - name: a node that stays down fires, and one that restarts quickly does not
    interval: 15s
    input_series:
      - series: 'up{job="holdfast", instance="node-1"}'
        values: 1 0x20
      - series: 'up{job="holdfast", instance="node-2"}'
        values: 1 0 0 1x20
    promql_expr_test:
      - eval_time: 45s
        expr: ALERTS{alertname="HoldfastNodeDown", alertstate="firing"}
        exp_samples: []
      - eval_time: 2m
        expr: ALERTS{alertname="HoldfastNodeDown", alertstate="firing"}
        exp_samples:
          - labels: 'ALERTS{alertname="HoldfastNodeDown", alertstate="firing", job="holdfast", instance="node-1", severity="warning"}'
            value: 1

  - name: the brokers are left without a controller
    interval: 15s
    input_series:
      - series: 'kafka_server_raftmetrics_current_epoch{job="holdfast", instance="node-1"}'
        values: 1x20
      - series: 'kafka_server_raftmetrics_current_epoch{job="holdfast", instance="node-2"}'
        values: 1x4 stale
      - series: 'kafka_controller_kafkacontroller_activecontrollercount{job="holdfast", instance="node-2"}'
        values: 1x4 stale
    promql_expr_test:
      - eval_time: 1m
        expr: ALERTS{alertname="HoldfastNoActiveController", alertstate="firing"}
        exp_samples: []
      - eval_time: 2m
        expr: ALERTS{alertname="HoldfastNoActiveController", alertstate="firing"}
        exp_samples:
          - labels: 'ALERTS{alertname="HoldfastNoActiveController", alertstate="firing", job="holdfast", severity="critical"}'
            value: 1

  - name: the only remaining controller is not active
    interval: 15s
    input_series:
      - series: 'kafka_server_raftmetrics_current_epoch{job="holdfast", instance="node-1"}'
        values: 1x20
      - series: 'kafka_controller_kafkacontroller_activecontrollercount{job="holdfast", instance="node-1"}'
        values: 1x4 0x16
    promql_expr_test:
      - eval_time: 1m
        expr: ALERTS{alertname="HoldfastNoActiveController", alertstate="firing"}
        exp_samples: []
      - eval_time: 2m
        expr: ALERTS{alertname="HoldfastNoActiveController", alertstate="firing"}
        exp_samples:
          - labels: 'ALERTS{alertname="HoldfastNoActiveController", alertstate="firing", job="holdfast", severity="critical"}'
            value: 1

  - name: a partition stays without a leader for longer than a failover
    interval: 15s
    input_series:
      - series: 'kafka_controller_kafkacontroller_offlinepartitionscount{job="holdfast", instance="node-1"}'
        values: 0 3 0 0 3x10
    promql_expr_test:
      - eval_time: 30s
        expr: ALERTS{alertname="HoldfastOfflinePartitions", alertstate="firing"}
        exp_samples: []
      - eval_time: 2m
        expr: ALERTS{alertname="HoldfastOfflinePartitions", alertstate="firing"}
        exp_samples:
          - labels: 'ALERTS{alertname="HoldfastOfflinePartitions", alertstate="firing", job="holdfast", severity="critical"}'
            value: 1

  - name: a partition stays below min ISR
    interval: 15s
    input_series:
      - series: 'kafka_server_replicamanager_underminisrpartitioncount{job="holdfast", instance="node-1"}'
        values: 0 1 0 0 1x10
    promql_expr_test:
      - eval_time: 30s
        expr: ALERTS{alertname="HoldfastUnderMinIsrPartitions", alertstate="firing"}
        exp_samples: []
      - eval_time: 2m
        expr: ALERTS{alertname="HoldfastUnderMinIsrPartitions", alertstate="firing"}
        exp_samples:
          - labels: 'ALERTS{alertname="HoldfastUnderMinIsrPartitions", alertstate="firing", job="holdfast", severity="critical"}'
            value: 1

  - name: under-replication fires once for the cluster, and ends when the replica returns
    interval: 15s
    input_series:
      - series: 'kafka_server_replicamanager_underreplicatedpartitions{job="holdfast", instance="node-1"}'
        values: 0 2x8 0x10
      - series: 'kafka_server_replicamanager_underreplicatedpartitions{job="holdfast", instance="node-2"}'
        values: 0 1x8 0x10
    promql_expr_test:
      - eval_time: 30s
        expr: ALERTS{alertname="HoldfastUnderReplicatedPartitions", alertstate="firing"}
        exp_samples: []
      - eval_time: 1m
        expr: ALERTS{alertname="HoldfastUnderReplicatedPartitions", alertstate="firing"}
        exp_samples:
          - labels: 'ALERTS{alertname="HoldfastUnderReplicatedPartitions", alertstate="firing", job="holdfast", severity="warning"}'
            value: 1
      - eval_time: 3m
        expr: ALERTS{alertname="HoldfastUnderReplicatedPartitions", alertstate="firing"}
        exp_samples: []

  - name: an unclean election fires at once, and for 15 minutes
    interval: 15s
    input_series:
      - series: 'kafka_controller_controllerstats_uncleanleaderelections_total{job="holdfast", instance="node-1"}'
        values: 0x4 1x80
    promql_expr_test:
      - eval_time: 1m
        expr: ALERTS{alertname="HoldfastUncleanLeaderElection", alertstate="firing"}
        exp_samples: []
      - eval_time: 75s
        expr: ALERTS{alertname="HoldfastUncleanLeaderElection", alertstate="firing"}
        exp_samples:
          - labels: 'ALERTS{alertname="HoldfastUncleanLeaderElection", alertstate="firing", job="holdfast", severity="critical"}'
            value: 1
      - eval_time: 18m
        expr: ALERTS{alertname="HoldfastUncleanLeaderElection", alertstate="firing"}
        exp_samples: []

  - name: a log directory goes offline
    interval: 15s
    input_series:
      - series: 'kafka_log_logmanager_logdirectoryoffline{job="holdfast", instance="node-1", logDirectory="/data"}'
        values: 0 1
    promql_expr_test:
      - eval_time: 0s
        expr: ALERTS{alertname="HoldfastLogDirectoryOffline", alertstate="firing"}
        exp_samples: []
      - eval_time: 15s
        expr: ALERTS{alertname="HoldfastLogDirectoryOffline", alertstate="firing"}
        exp_samples:
          - labels: 'ALERTS{alertname="HoldfastLogDirectoryOffline", alertstate="firing", job="holdfast", instance="node-1", logDirectory="/data", severity="critical"}'
            value: 1

  - name: a log directory is full for a moment
    interval: 15s
    input_series:
      - series: 'holdfast_log_directory_full{job="holdfast", instance="node-1", logDirectory="/data"}'
        values: 0 1 0x8
    promql_expr_test:
      - eval_time: 0s
        expr: ALERTS{alertname="HoldfastLogDirectoryFull", alertstate="firing"}
        exp_samples: []
      - eval_time: 45s
        expr: ALERTS{alertname="HoldfastLogDirectoryFull", alertstate="firing"}
        exp_samples:
          - labels: 'ALERTS{alertname="HoldfastLogDirectoryFull", alertstate="firing", job="holdfast", instance="node-1", logDirectory="/data", severity="critical"}'
            value: 1
      - eval_time: 2m
        expr: ALERTS{alertname="HoldfastLogDirectoryFull", alertstate="firing"}
        exp_samples: []

  - name: the metadata log stays failed
    interval: 15s
    input_series:
      - series: 'holdfast_metadata_log_failed{job="holdfast", instance="node-1"}'
        values: 0 1x4
    promql_expr_test:
      - eval_time: 30s
        expr: ALERTS{alertname="HoldfastMetadataLogFailed", alertstate="firing"}
        exp_samples: []
      - eval_time: 45s
        expr: ALERTS{alertname="HoldfastMetadataLogFailed", alertstate="firing"}
        exp_samples:
          - labels: 'ALERTS{alertname="HoldfastMetadataLogFailed", alertstate="firing", job="holdfast", instance="node-1", severity="critical"}'
            value: 1

  - name: repeated shrinks fire, and one shrink of many partitions does not
    interval: 15s
    input_series:
      - series: 'kafka_server_replicamanager_isrshrinks_total{job="holdfast", instance="node-1"}'
        values: 0 5000x4 5001+1x5
    promql_expr_test:
      - eval_time: 1m
        expr: ALERTS{alertname="HoldfastIsrFlapping", alertstate="firing"}
        exp_samples: []
      - eval_time: 3m
        expr: ALERTS{alertname="HoldfastIsrFlapping", alertstate="firing"}
        exp_samples:
          - labels: 'ALERTS{alertname="HoldfastIsrFlapping", alertstate="firing", job="holdfast", severity="warning"}'
            value: 1

  - name: fsyncs stay slow
    interval: 15s
    input_series:
      - series: 'kafka_log_logflushstats_logflushrateandtimems{job="holdfast", instance="node-1", quantile="0.99"}'
        values: 900x30
      - series: 'kafka_log_logflushstats_logflushrateandtimems{job="holdfast", instance="node-2", quantile="0.99"}'
        values: 20x30
    promql_expr_test:
      - eval_time: 4m
        expr: ALERTS{alertname="HoldfastSlowFsync", alertstate="firing"}
        exp_samples: []
      - eval_time: 6m
        expr: ALERTS{alertname="HoldfastSlowFsync", alertstate="firing"}
        exp_samples:
          - labels: 'ALERTS{alertname="HoldfastSlowFsync", alertstate="firing", job="holdfast", instance="node-1", quantile="0.99", severity="warning"}'
            value: 1

  - name: only the topic without fsync has unsynced data
    interval: 15s
    input_series:
      - series: 'holdfast_partition_acked_unsynced_bytes{job="holdfast", instance="node-1", topic="clicks", partition="0"}'
        values: 100+100x50
      - series: 'holdfast_partition_acked_unsynced_bytes{job="holdfast", instance="node-1", topic="orders", partition="0"}'
        values: 0x50
    promql_expr_test:
      - eval_time: 9m
        expr: ALERTS{alertname="HoldfastUnsyncedData", alertstate="firing"}
        exp_samples: []
      - eval_time: 11m
        expr: ALERTS{alertname="HoldfastUnsyncedData", alertstate="firing"}
        exp_samples:
          - labels: 'ALERTS{alertname="HoldfastUnsyncedData", alertstate="firing", job="holdfast", severity="info", topic="clicks"}'
            value: 1

  - name: a transaction hangs
    interval: 15s
    input_series:
      - series: 'kafka_server_replicamanager_partitionswithlatetransactionscount{job="holdfast", instance="node-1"}'
        values: 0 1x10
    promql_expr_test:
      - eval_time: 30s
        expr: ALERTS{alertname="HoldfastHangingTransaction", alertstate="firing"}
        exp_samples: []
      - eval_time: 2m
        expr: ALERTS{alertname="HoldfastHangingTransaction", alertstate="firing"}
        exp_samples:
          - labels: 'ALERTS{alertname="HoldfastHangingTransaction", alertstate="firing", job="holdfast", severity="warning"}'
            value: 1

  - name: a stalled group fires, and a slow or idle one does not
    interval: 15s
    input_series:
      - series: 'kafka_consumergroup_lag{job="holdfast", instance="node-1", consumergroup="stalled", topic="orders", partition="0"}'
        values: 5x40
      - series: 'kafka_consumergroup_current_offset{job="holdfast", instance="node-1", consumergroup="stalled", topic="orders", partition="0"}'
        values: 7x40
      - series: 'kafka_consumergroup_lag{job="holdfast", instance="node-1", consumergroup="slow", topic="orders", partition="0"}'
        values: 900x40
      - series: 'kafka_consumergroup_current_offset{job="holdfast", instance="node-1", consumergroup="slow", topic="orders", partition="0"}'
        values: 0+1x40
      - series: 'kafka_consumergroup_lag{job="holdfast", instance="node-1", consumergroup="idle", topic="orders", partition="0"}'
        values: 0x40
      - series: 'kafka_consumergroup_current_offset{job="holdfast", instance="node-1", consumergroup="idle", topic="orders", partition="0"}'
        values: 7x40
    promql_expr_test:
      - eval_time: 4m
        expr: ALERTS{alertname="HoldfastConsumerGroupStalled", alertstate="firing"}
        exp_samples: []
      - eval_time: 6m
        expr: ALERTS{alertname="HoldfastConsumerGroupStalled", alertstate="firing"}
        exp_samples:
          - labels: 'ALERTS{alertname="HoldfastConsumerGroupStalled", alertstate="firing", job="holdfast", consumergroup="stalled", severity="warning", topic="orders"}'
            value: 1
