apiVersion: v1
kind: Namespace
metadata:
  name: logagent
  labels:
    # The agent's hostPath volumes require this Pod Security level. The store's pods meet "restricted".
    pod-security.kubernetes.io/enforce: privileged
