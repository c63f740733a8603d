apiVersion: v2
name: cpnode
description: A Kafka broker that stores records in object storage
# make release sets both versions.
version: 0.0.0
appVersion: VERSION
kubeVersion: ">=1.27.0-0"
