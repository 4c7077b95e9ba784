apiVersion: v2
name: berth
description: Berth, a drop-in replacement for kube-scheduler, as a second scheduler or in its place.
type: application
version: 0.11.0
appVersion: 0.11.0
keywords: [kubernetes, scheduler, kube-scheduler]
