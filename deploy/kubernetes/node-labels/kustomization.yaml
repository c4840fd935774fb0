# Takes ${cloud}, ${region}, ${zone}, ${zone_id} and ${instance} from each agent's node. See docs/guides/connect-to-kafka.md#keep-traffic-in-the-zone.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources: [rbac.yaml]
patches:
  - patch: |
      apiVersion: apps/v1
      kind: DaemonSet
      metadata:
        name: logagent
      spec:
        template:
          spec:
            serviceAccountName: logagent
            automountServiceAccountToken: true
            containers:
              - name: logagent
                env:
                  - { name: LOGAGENT_CLOUD_SOURCE, value: kubernetes }
