# With Docker Engine, the files in /var/log/pods are symlinks into Docker's data directory, which only root can list.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
components: [../root-reader]
patches:
  - patch: |
      apiVersion: apps/v1
      kind: DaemonSet
      metadata:
        name: logagent
      spec:
        template:
          spec:
            containers:
              - name: logagent
                env:
                  # Allow only the logs: the directory also holds each container's environment variables, in config.v2.json.
                  - name: LOGAGENT_ALLOW
                    value: /var/log/pods/**,/var/log/containers/**,/var/lib/docker/containers/*/*-json.log*
                volumeMounts:
                  - { name: docker, mountPath: /var/lib/docker/containers, readOnly: true }
            volumes:
              - name: docker
                hostPath: { path: /var/lib/docker/containers, type: DirectoryOrCreate }
