// Package kubeobjects contains tests only. They check the objects in deploy/kubernetes with
// Kubernetes' own validation code. It is a separate module so that no other module inherits
// Kubernetes' dependencies.
package kubeobjects
