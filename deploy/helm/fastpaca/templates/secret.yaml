{{- if not .Values.secret.existing }}
{{- $old := (lookup "v1" "Secret" .Release.Namespace (include "fastpaca.name" .)).data | default dict }}
# Made once. An upgrade reads it from the cluster, because a node with another secret is refused.
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "fastpaca.name" . }}
  labels:
    {{- include "fastpaca.labels" . | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
data:
  {{- range tuple "cluster-secret" "api-key" "token-secret" }}
  {{ . }}: {{ get $old . | default (randAlphaNum 48 | b64enc) }}
  {{- end }}
{{- end }}
