# CRI-O writes pod logs with mode 0600, so the agent must run as root. It still has no capabilities.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - patch: |
      apiVersion: apps/v1
      kind: DaemonSet
      metadata:
        name: logagent
      spec:
        template:
          spec:
            securityContext: { runAsUser: 0, runAsGroup: 0, runAsNonRoot: false }
            initContainers:
              - name: own-data
                command: [chown, -R, "0:0", /var/lib/logagent]
