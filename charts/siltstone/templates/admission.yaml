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
  validations:
    - expression: >-
        variables.isOwn || variables.wasAll ||
        authorizer.group('').resource('namespaces').check('list').allowed() &&
        authorizer.group('authorization.k8s.io').resource('subjectaccessreviews').check('create').allowed()
      reason: Forbidden
      message: >-
        serving all namespaces requires permission to list namespaces and create subjectaccessreviews;
        set spec.namespaces.scope to Own, or ask a cluster administrator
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
