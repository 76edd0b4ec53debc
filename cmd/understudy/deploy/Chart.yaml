apiVersion: v2
name: understudy
description: A replicated, linearizable key-value store that speaks the Redis protocol
type: application
version: 1.3.0 # of the chart itself; it rises with every release
appVersion: "0.9.0-dev"
kubeVersion: ">=1.30.0-0" # for the sleep before a pod stops
