# With Docker Engine the files in /var/log/pods are links into Docker's own folder, which only root may list.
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
                  # The folder also has each container's variables, in config.v2.json. Only the logs are allowed.
                  - name: LOGAGENT_ALLOW
                    value: /var/log/pods/**,/var/log/containers/**,/var/lib/docker/containers/*/*-json.log*
                volumeMounts:
                  - { name: docker, mountPath: /var/lib/docker/containers, readOnly: true }
            volumes:
              - name: docker
                hostPath: { path: /var/lib/docker/containers, type: DirectoryOrCreate }
