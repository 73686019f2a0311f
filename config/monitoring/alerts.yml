# Prometheus alert rules for Holdfast. Each job is taken to be one cluster.
groups:
  - name: holdfast
    rules:
      - alert: HoldfastNodeDown
        expr: up{job=~"holdfast.*"} == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Node {{ $labels.instance }} does not respond"
          description: "Prometheus cannot scrape the node. Check that its process is running, and read its log."

      - alert: HoldfastNoActiveController
        expr: |
          count by (job) (kafka_server_raftmetrics_current_epoch)
          unless on (job) (kafka_controller_kafkacontroller_activecontrollercount == 1)
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "The cluster has no active controller"
          description: "No partition leader can be elected. Bring back a majority of the controllers."

      - alert: HoldfastOfflinePartitions
        expr: max by (job) (kafka_controller_kafkacontroller_offlinepartitionscount) > 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "Partitions without a leader: {{ $value }}"
          description: "These partitions cannot be read or written. Start the brokers that were last in their ISR."

      - alert: HoldfastUnderMinIsrPartitions
        expr: sum by (job) (kafka_server_replicamanager_underminisrpartitioncount) > 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "Partitions below min.insync.replicas: {{ $value }}"
          description: "Writes with acks=all are rejected until another replica catches up."

      - alert: HoldfastUnderReplicatedPartitions
        expr: sum by (job) (kafka_server_replicamanager_underreplicatedpartitions) > 0
        for: 30s
        labels: { severity: warning }
        annotations:
          summary: "Under-replicated partitions: {{ $value }}"
          description: "A replica is down or lags behind, so these partitions survive fewer failures than configured."

      - alert: HoldfastUncleanLeaderElection
        expr: max by (job) (increase(kafka_controller_controllerstats_uncleanleaderelections_total[15m])) > 0
        labels: { severity: critical }
        annotations:
          summary: "A leader that may lack acknowledged records was elected"
          description: "Records may have been lost in the last 15 minutes. Look for the leader changes in the controller's log."

      - alert: HoldfastLogDirectoryOffline
        expr: kafka_log_logmanager_logdirectoryoffline == 1
        labels: { severity: critical }
        annotations:
          summary: "Log directory {{ $labels.logDirectory }} on {{ $labels.instance }} is offline"
          description: "The replicas in it are unavailable. The broker's log has the disk error."

      - alert: HoldfastLogDirectoryFull
        # Under a disk quota, a directory counts as full only for a moment after each write that fails.
        expr: max_over_time(holdfast_log_directory_full[1m]) == 1
        labels: { severity: critical }
        annotations:
          summary: "Log directory {{ $labels.logDirectory }} on {{ $labels.instance }} is full"
          description: "It rejects records. Lower the retention, delete topics or add disk space. If there is space, raise the open file limit."

      - alert: HoldfastMetadataLogFailed
        expr: holdfast_metadata_log_failed == 1
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "Node {{ $labels.instance }} cannot write the metadata log"
          description: "The node applies no metadata changes. Its log has the disk error."

      - alert: HoldfastIsrFlapping
        # Counts the scrapes that saw a shrink, so that one failure counts once however many partitions it affects.
        expr: max by (job) (changes(kafka_server_replicamanager_isrshrinks_total[15m])) >= 5
        labels: { severity: warning }
        annotations:
          summary: "Replicas keep leaving the ISR"
          description: "ISRs shrank at least five times in 15 minutes. Look for a broker that restarts, or a slow disk or network."

      - alert: HoldfastSlowFsync
        expr: kafka_log_logflushstats_logflushrateandtimems{quantile="0.99"} > 500
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The 99th percentile of fsyncs on {{ $labels.instance }} is above 500 ms"
          description: "With flush.messages=1, every write with acks=all waits for this disk."

      - alert: HoldfastUnsyncedData
        expr: sum by (job, topic) (holdfast_partition_acked_unsynced_bytes) > 0
        for: 10m
        labels: { severity: info }
        annotations:
          summary: "Topic {{ $labels.topic }} acknowledges records before they are fsynced"
          description: "A power loss on all replicas can lose these records. Set flush.messages=1 on the topic to prevent that."

      - alert: HoldfastHangingTransaction
        expr: sum by (job) (kafka_server_replicamanager_partitionswithlatetransactionscount) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Partitions with a hanging transaction: {{ $value }}"
          description: "Consumers with read_committed cannot advance. Find the transaction with kafka-transactions find-hanging."

      - alert: HoldfastConsumerGroupStalled
        expr: |
          count by (job, consumergroup, topic) (
            kafka_consumergroup_lag > 0 and changes(kafka_consumergroup_current_offset[5m]) == 0
          )
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Group {{ $labels.consumergroup }} has stopped consuming {{ $labels.topic }}"
          description: "Partitions with lag but without a new committed offset: {{ $value }}."
