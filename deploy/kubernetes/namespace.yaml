apiVersion: v1
kind: Namespace
metadata:
  name: logagent
  labels:
    # Only this level of Pod Security admits the agent's folders of the node. The store's pods meet "restricted".
    pod-security.kubernetes.io/enforce: privileged
