apiVersion: v2
name: synod
description: Change data capture and bidirectional replication cluster
type: application
version: 0.5.0
appVersion: 0.5.0
kubeVersion: ">=1.27.0-0"
keywords: [cdc, replication, postgresql, mysql]
