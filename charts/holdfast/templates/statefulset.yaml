{{- $name := include "holdfast.name" . -}}
{{- /* Removing nodes would drop their replicas and votes. Adding nodes would raise min ISR above the replicas of topics. */ -}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
  {{- $installed := dig "metadata" "annotations" "holdfast/voters" $.Values.replicas . | int -}}
  {{- if ne $installed (int $.Values.replicas) -}}
    {{- fail (printf "`replicas` cannot change after the installation. Set it to %d." $installed) -}}
  {{- end -}}
{{- end -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "holdfast.metadata" . | nindent 2 }}
  annotations:
    holdfast/voters: {{ .Values.replicas | quote }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ $name }}-nodes
  # No node is ready without a quorum, so starting them one after another would never finish.
  podManagementPolicy: Parallel
  minReadySeconds: {{ .Values.minReadySeconds }}
  selector:
    matchLabels:
      {{- include "holdfast.selectorLabels" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "holdfast.labels" . | nindent 8 }}
        {{- with .Values.podLabels }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      annotations:
        checksum/config: {{ include "holdfast.serverProperties" . | sha256sum | quote }}
        kubectl.kubernetes.io/default-container: holdfast
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      serviceAccountName: {{ $name }}
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
      # A service named `kafka` would add variables such as KAFKA_PORT, which the broker reads as configs.
      enableServiceLinks: false
      securityContext:
        {{- toYaml .Values.podSecurityContext | nindent 8 }}
      {{- range $field := list "imagePullSecrets" "nodeSelector" "tolerations" "priorityClassName" }}
      {{- with get $.Values $field }}
      {{ $field }}: {{ toJson . }}
      {{- end }}
      {{- end }}
      {{- $selector := dict "matchLabels" (include "holdfast.selectorLabels" . | fromYaml) }}
      {{- $sameMachine := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $selector }}
      affinity:
        podAntiAffinity:
          {{- if eq .Values.antiAffinity "required" }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - {{ toJson $sameMachine }}
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm: {{ toJson $sameMachine }}
          {{- end }}
      {{- if .Values.rack.enabled }}
      topologySpreadConstraints:
        - topologyKey: {{ .Values.rack.topologyKey }}
          maxSkew: 1
          # DoNotSchedule would exclude every machine that lacks the label.
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: {{ toJson $selector }}
      initContainers:
        - name: add-rack
          {{- include "holdfast.container" . | nindent 10 }}
          command: [node, /etc/holdfast/add-rack.mjs, $(MACHINE), {{ .Values.rack.topologyKey | quote }}]
          env:
            - name: MACHINE
              valueFrom: { fieldRef: { fieldPath: spec.nodeName } }
            - name: NODE_EXTRA_CA_CERTS
              value: /var/run/api-access/ca.crt
          volumeMounts:
            - { name: config-map, mountPath: /etc/holdfast }
            - { name: config, mountPath: /mnt/shared/config }
            - { name: api-access, mountPath: /var/run/api-access }
      {{- end }}
      containers:
        - name: holdfast
          {{- include "holdfast.container" . | nindent 10 }}
          env:
            - name: KAFKA_NODE_ID
              valueFrom: { fieldRef: { fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']" } }
            - name: KAFKA_ADVERTISED_LISTENERS
              value: PLAINTEXT://{{ $name }}-$(KAFKA_NODE_ID).{{ include "holdfast.podDomain" . }}:9092
            - name: KAFKA_LISTENERS
              value: PLAINTEXT://:9092,CONTROLLER://:9093
          ports:
            - { name: kafka, containerPort: 9092 }
            - { name: controller, containerPort: 9093 }
            - { name: metrics, containerPort: 9644 }
          # The port opens after the node has recovered its logs and reached the quorum. A restart would not speed up
          # either, so allow an hour.
          startupProbe:
            httpGet: { path: /livez, port: metrics }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 1800
          livenessProbe:
            httpGet: { path: /livez, port: metrics }
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: metrics }
            periodSeconds: 5
            timeoutSeconds: 5
          terminationMessagePolicy: FallbackToLogsOnError
          volumeMounts:
            - { name: data, mountPath: /var/lib/kafka/data }
            - name: {{ ternary "config" "config-map" .Values.rack.enabled }}
              mountPath: /mnt/shared/config
              readOnly: true
      volumes:
        - name: config-map
          configMap: { name: {{ $name }} }
        {{- if .Values.rack.enabled }}
        - name: config
          emptyDir: {}
        # Only the init container gets credentials for the API server.
        - name: api-access
          projected:
            sources:
              - serviceAccountToken: { path: token }
              - configMap: { name: kube-root-ca.crt }
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ . | quote }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size }}
