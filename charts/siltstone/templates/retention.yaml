{{- if ne (toString .Values.admissionPolicy) "false" }}
# A shorter retention deletes entries. Every release has its own policy, because its operator relies on it.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ include "siltstone.name" . }}-retention
  labels: {{- include "siltstone.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [siltstone.dev], apiVersions: ["*"], operations: [CREATE, UPDATE], resources: [lognamespaces, searchclusters]}
  variables:
    # The old and the new spec.
    - name: specs
      expression: "[oldObject == null ? dyn({}) : dyn(oldObject.spec), dyn(object.spec)]"
    # The stored retention is unknown here, and a maximum can shorten even forever, so a first value counts as shorter.
    - name: periods
      expression: >-
        [variables.specs.map(spec, string(spec.?retention.orValue('unset'))),
         variables.specs.map(spec, string(spec.?namespaces.?maxRetention.orValue('forever'))),
         variables.specs.map(spec, string(spec.?namespaces.?minRetention.orValue('1h')))]
    - name: hours
      expression: >-
        variables.periods.map(pair, pair.map(text,
          text == 'unset' ? 2000000000000000 : text == 'forever' ? 1000000000000000 :
          int(text.substring(0, size(text) - 1)) * {'h': 1, 'd': 24, 'w': 168, 'y': 8760}[text.substring(size(text) - 1)]))
    # Empty for all namespaces.
    - name: affected
      expression: >-
        request.resource.resource == 'lognamespaces' ||
        variables.specs.all(spec, size(spec) == 0 || spec.?namespaces.?scope.orValue('All') == 'Own') ? request.namespace : ''
  validations:
    - expression: >-
        variables.hours.all(pair, pair[1] >= pair[0]) ||
        authorizer.group('siltstone.dev').resource('lognamespaces').subresource('entries').namespace(variables.affected).check('delete').allowed()
      reason: Forbidden
      message: >-
        adding or shortening a retention or its bounds deletes log entries, and requires permission to delete lognamespaces/entries
        in the affected namespaces; ask for a binding of the ClusterRole siltstone-delete
    # The stored logs of the other namespaces stay subject to the default retention.
    - expression: >-
        variables.specs.map(spec, size(spec) == 0 ? '' : string(spec.?namespaces.?scope.orValue('All'))) != ['All', 'Own'] ||
        authorizer.group('siltstone.dev').resource('lognamespaces').subresource('entries').check('delete').allowed()
      reason: Forbidden
      message: changing spec.namespaces.scope to Own requires permission to delete lognamespaces/entries in all namespaces
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ include "siltstone.name" . }}-retention
  labels: {{- include "siltstone.labels" . | nindent 4 }}
spec:
  policyName: {{ include "siltstone.name" . }}-retention
  validationActions: [Deny]
{{- end }}
