apiVersion: v2
name: spoolraft
description: A replicated message queue with safe retries
type: application
version: 1.6.0
appVersion: "0.12.0"
kubeVersion: ">=1.30.0-0"
home: https://github.com/spoolraft/spoolraft
