# CRI-O writes the logs of pods with mode 0600, so only their owner reads them. The agent then runs as root, still without any capability.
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
