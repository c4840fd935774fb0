# Deploys an agent on each node and a three-member store. See docs/guides/kubernetes.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: logagent
resources:
  - namespace.yaml
  - store.yaml
  - agent.yaml

# Set newName to the repository where you pushed the image built from deploy/Dockerfile.
images:
  - name: logagent
    newName: registry.example.com/logagent
    newTag: 0.6.0

# Agents read their config only at startup. The generated name includes a hash, so a change replaces the pods.
configMapGenerator:
  - name: logagent
    files: [agent.yaml=agent-config.yaml]

# Enable root-reader if only root can read pod logs, as with CRI-O. For Docker Engine, use docker-engine instead.
# Add node-labels for variables such as ${zone}, and for the rack-aware partitioner.
# components: [root-reader]
