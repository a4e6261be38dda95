// Package groupaccess makes private files private again after their group was given access to them.
// Kubernetes does that to every file of a volume when it starts a pod with fsGroup. The pod may
// then also run as another user, who can reach the files only through the group.
//
// The package leaves alone whatever all users can read or write, because fsGroup does not cause
// that.
package groupaccess
