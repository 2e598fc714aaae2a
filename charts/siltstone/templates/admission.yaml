{{- if and (ne (toString .Values.admissionPolicy) "false") (include "siltstone.sharedRoles" .) }}
# A SearchCluster that serves all namespaces learns their names and can review anyone's permissions. Only users who can do both may make one.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: siltstone-namespace-scope
  labels: {{- include "siltstone.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [siltstone.dev], apiVersions: ["*"], operations: [CREATE, UPDATE], resources: [searchclusters]}
  variables:
    - name: isOwn
      expression: has(object.spec.namespaces) && has(object.spec.namespaces.scope) && object.spec.namespaces.scope == 'Own'
    - name: wasAll
      expression: >-
        oldObject != null && !(has(oldObject.spec.namespaces) && has(oldObject.spec.namespaces.scope) && oldObject.spec.namespaces.scope == 'Own')
    - name: hasNoNewCollector
      expression: >-
        !has(object.spec.collector) || oldObject != null && has(oldObject.spec.collector) && oldObject.spec.collector == object.spec.collector
  validations:
    - expression: >-
        variables.isOwn || variables.wasAll ||
        authorizer.group('').resource('namespaces').check('list').allowed() &&
        authorizer.group('authorization.k8s.io').resource('subjectaccessreviews').check('create').allowed()
      reason: Forbidden
      message: >-
        serving all namespaces requires permission to list namespaces and create subjectaccessreviews;
        set spec.namespaces.scope to Own, or ask a cluster administrator
    # A collector runs as root with the logs of all pods, and has these permissions. An expression may make only two checks.
    - expression: >-
        variables.hasNoNewCollector ||
        authorizer.group('').resource('pods').subresource('log').check('get').allowed() &&
        authorizer.group('siltstone.dev').resource('lognamespaces').subresource('entries').check('create').allowed()
      reason: Forbidden
      message: adding or changing spec.collector requires permission to get pods/log and create lognamespaces/entries in all namespaces
    - expression: >-
        variables.hasNoNewCollector ||
        authorizer.group('').resource('pods').check('list').allowed() && authorizer.group('').resource('events').check('list').allowed()
      reason: Forbidden
      message: adding or changing spec.collector requires permission to list pods and events in all namespaces
    - expression: variables.hasNoNewCollector || authorizer.group('').resource('nodes').subresource('log').check('get').allowed()
      reason: Forbidden
      message: adding or changing spec.collector requires permission to get nodes/log
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: siltstone-namespace-scope
  labels: {{- include "siltstone.labels" . | nindent 4 }}
spec:
  policyName: siltstone-namespace-scope
  validationActions: [Deny]
{{- end }}
