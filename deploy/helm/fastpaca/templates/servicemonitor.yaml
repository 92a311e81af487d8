{{- if .Values.serviceMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "fastpaca.name" . }}
  labels:
    {{- merge (deepCopy .Values.serviceMonitor.labels) (include "fastpaca.labels" . | fromYaml) | toYaml | nindent 4 }}
spec:
  # The nodes' own service: it has all pods, those that are not ready, too.
  selector:
    matchLabels:
      {{- include "fastpaca.selector" . | nindent 6 }}
      app.kubernetes.io/component: peers
  endpoints:
    - port: {{ if .Values.metrics.port }}metrics{{ else }}http{{ end }}
      path: /metrics
      interval: {{ .Values.serviceMonitor.interval }}
      # The pod's name, which is the node's, in place of an address that changes.
      relabelings:
        - sourceLabels: [__meta_kubernetes_pod_name]
          targetLabel: instance
      {{- with .Values.serviceMonitor.metricRelabelings }}
      metricRelabelings:
        {{- toYaml . | nindent 8 }}
      {{- end }}
{{- end }}
