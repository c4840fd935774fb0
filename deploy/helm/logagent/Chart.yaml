apiVersion: v2
name: logagent
description: Ships container logs to Kafka, with an agent on each node and an etcd-compatible config store.
type: application
version: 0.6.0
appVersion: 0.6.0
kubeVersion: ">=1.25.0-0"
