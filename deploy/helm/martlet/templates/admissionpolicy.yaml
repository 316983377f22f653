{{- if .Values.admissionPolicy.enabled }}
{{- $name := include "martlet.name" . }}
{{- $policy := print $name "." .Release.Namespace }}
{{- $labels := include "martlet.labels" (list . "broker") -}}
# A policy cannot ask the brokers, so it relies on the list that the StatefulSet has as an annotation.
# The request of `kubectl scale` has no annotations, and can therefore never lower the number.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $policy }}
  labels: {{ $labels }}
spec:
  failurePolicy: Fail
  matchConstraints:
    namespaceSelector:
      matchLabels: {kubernetes.io/metadata.name: {{ quote .Release.Namespace }}}
    resourceRules:
      - apiGroups: [apps]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [statefulsets, statefulsets/scale]
        resourceNames: [{{ $name }}]
  variables:
    - name: before
      expression: oldObject.spec.?replicas.orValue(0)
    - name: after
      expression: object.spec.?replicas.orValue(0)
    - name: drained
      expression: object.metadata.?annotations[?'martlet/drained-brokers'].orValue('').split(',').filter(id, id != '').map(id, int(id))
  validations:
    - expression: >-
        variables.drained.filter(id, id >= variables.after && id < variables.before).size() >= variables.before - variables.after
      message: >-
        brokers that are removed must be drained first: run `martlet cluster drain` for each, and then list them in the chart's
        value admissionPolicy.drainedBrokers
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $policy }}
  labels: {{ $labels }}
spec:
  policyName: {{ $policy }}
  validationActions: [Deny]
{{- end }}
