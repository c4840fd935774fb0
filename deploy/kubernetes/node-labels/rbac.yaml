apiVersion: v1
kind: ServiceAccount
metadata:
  name: logagent
automountServiceAccountToken: false
---
# Each agent requests only its own node, but RBAC cannot enforce that.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: logagent-node-labels
rules:
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: logagent-node-labels
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: logagent-node-labels
subjects:
  - kind: ServiceAccount
    name: logagent
