{{/* The server's variables. */}}
{{- define "fastpaca.env" -}}
{{- $name := include "fastpaca.name" . }}
{{- $secret := .Values.secret.existing -}}
- name: POD_NAME
  valueFrom: {fieldRef: {fieldPath: metadata.name}}
- name: FASTPACA_NODE_NAME
  value: $(POD_NAME)
# Kubernetes sets this label since 1.35. Without it, only three pods survive the loss of a zone.
- name: FASTPACA_ZONE
  valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
# The names of a pod and of all of them, relative to the namespace (the resolver's search path
# completes them).
- name: FASTPACA_ADVERTISE
  value: $(POD_NAME).{{ $name }}-peers:4000
- name: FASTPACA_CLUSTER_SEED
  value: {{ $name }}-peers:4000
# Three found the cluster, the others join: so a larger cluster does not restart its nodes.
- name: FASTPACA_CLUSTER_SIZE
  value: {{ min 3 .Values.replicas | quote }}
- name: FASTPACA_SHUTDOWN_DELAY_MS
  value: {{ include "fastpaca.value" .Values.shutdown.delayMs }}
{{- with .Values.shutdown.timeoutMs }}
- name: FASTPACA_SHUTDOWN_TIMEOUT_MS
  value: {{ include "fastpaca.value" . }}
{{- end }}
{{- with .Values.metrics.port }}
- name: FASTPACA_METRICS_LISTEN
  value: ":{{ int . }}"
{{- end }}
- name: FASTPACA_CLUSTER_SECRET
  valueFrom: {secretKeyRef: {name: {{ $secret }}, key: cluster-secret}}
- name: FASTPACA_CLUSTER_SECRET_PREVIOUS
  valueFrom: {secretKeyRef: {name: {{ $secret }}, key: cluster-secret-previous, optional: true}}
- name: FASTPACA_RETIRED_SECRETS
  valueFrom: {secretKeyRef: {name: {{ $secret }}, key: retired-secrets, optional: true}}
- name: FASTPACA_API_KEY
  valueFrom: {secretKeyRef: {name: {{ $secret }}, key: api-key{{ if .Values.secret.optionalApiKey }}, optional: true{{ end -}} }}
- name: FASTPACA_TOKEN_SECRET
  valueFrom: {secretKeyRef: {name: {{ $secret }}, key: token-secret, optional: true}}
{{- if .Values.tls.secret }}
- name: FASTPACA_CLUSTER_TLS_CERT
  value: /tls/tls.crt
- name: FASTPACA_CLUSTER_TLS_KEY
  value: /tls/tls.key
- name: FASTPACA_CLUSTER_TLS_CA
  value: /tls/ca.crt
{{- with .Values.tls.mode }}
- name: FASTPACA_TLS_MODE
  value: {{ . }}
{{- end }}
{{- end }}
{{- if include "fastpaca.mountsLogin" . }}
{{- range ternary (list "AWS_ACCESS_KEY_ID" "AWS_SECRET_ACCESS_KEY") (list "DATABASE_URL") (eq .Values.archive.adapter "s3") }}
- name: {{ . }}_FILE
  value: /archive-login/{{ . }}
{{- end }}
{{- end }}
{{- include "fastpaca.storeEnv" . }}
{{- end }}

{{/* Not empty if the nodes get the archive's secret as files. */}}
{{- define "fastpaca.mountsLogin" -}}
{{- with .Values.archive }}{{ if and .enabled .secret .mountSecret }}true{{ end }}{{ end }}
{{- end }}

{{/* The variables that a restore from the archive shares with the server. */}}
{{- define "fastpaca.storeEnv" -}}
{{- with .Values.archive }}
{{- if .enabled }}
- name: FASTPACA_ARCHIVER_ENABLED
  value: "true"
- name: FASTPACA_ARCHIVE_ADAPTER
  value: {{ .adapter }}
{{- if eq .adapter "s3" }}
- name: FASTPACA_S3_BUCKET
  value: {{ quote .s3.bucket }}
- name: FASTPACA_S3_PREFIX
  value: {{ quote .s3.prefix }}
{{- with .s3.endpoint }}
- name: FASTPACA_S3_ENDPOINT
  value: {{ quote . }}
{{- end }}
{{- with .s3.region }}
- name: AWS_REGION
  value: {{ quote . }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- range $variable, $value := .Values.settings }}
- name: {{ $variable }}
  value: {{ include "fastpaca.value" $value }}
{{- end }}
{{- with .Values.extraEnv }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{/* The variables of the pods that write and read backups. */}}
{{- define "fastpaca.backupEnv" -}}
{{- $s3 := .Values.backup.s3 }}
{{- $own := list }}
{{- with $s3.endpoint }}
{{- $own = append $own "AWS_ENDPOINT_URL" }}
- {name: AWS_ENDPOINT_URL, value: {{ quote . }}}
{{- end }}
{{- with $s3.region }}
{{- $own = append $own "AWS_REGION" }}
- {name: AWS_REGION, value: {{ quote . }}}
{{- end }}
{{- /* extraEnv may have the archive's credentials, and env takes precedence over envFrom. */}}
{{- if $s3.secret }}
{{- $own = concat $own (list "AWS_ACCESS_KEY_ID" "AWS_SECRET_ACCESS_KEY" "AWS_SESSION_TOKEN") }}
{{- end }}
{{- if .Values.tls.secret }}
{{- $own = append $own "SSL_CERT_FILE" }}
- {name: SSL_CERT_FILE, value: /tls/ca.crt}
{{- end }}
{{- range .Values.extraEnv }}
{{- if not (has .name $own) }}
- {{ toJson . }}
{{- end }}
{{- end }}
{{- end }}
