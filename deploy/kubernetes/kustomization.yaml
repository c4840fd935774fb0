# An agent on each node, and a store of three members. docs/guides/kubernetes.md has the steps.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: logagent
resources:
  - namespace.yaml
  - store.yaml
  - agent.yaml

# Change newName to where you have pushed the image of deploy/Dockerfile.
images:
  - name: logagent
    newName: registry.example.com/logagent
    newTag: 0.1.0

# The name gets a hash of the file. An agent reads its file only when it starts, and so a change replaces the pods.
configMapGenerator:
  - name: logagent
    files: [agent.yaml=agent-config.yaml]

# root-reader is for nodes with CRI-O, or others on which only root reads the logs. For Docker Engine, write docker-engine.
# components: [root-reader]
