{{- if .Values.networkPolicy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "fastpaca.name" . }}
  labels:
    {{- include "fastpaca.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "fastpaca.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports:
        - {protocol: TCP, port: http}
      {{- with .Values.networkPolicy.clients }}
      from:
        - podSelector:
            matchLabels:
              {{- include "fastpaca.selector" $ | nindent 14 }}
        {{- toYaml . | nindent 8 }}
        {{- if $.Values.backup.enabled }}
        - podSelector:
            matchLabels:
              {{- include "fastpaca.backupSelector" $ | nindent 14 }}
        {{- end }}
      {{- end }}
    {{- if .Values.metrics.port }}
    - ports:
        - {protocol: TCP, port: metrics}
      {{- with .Values.networkPolicy.scrapers | default .Values.networkPolicy.clients }}
      from:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    {{- end }}
{{- end }}
