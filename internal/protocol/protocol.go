// Package protocol versions what coordinators and nodes must both understand: the rules for
// applying the log, the commands in it, and the formats of tasks, updates and releases.
//
// A federation is upgraded one program at a time. So each program speaks every version up to
// Current, and the coordinators agree on the newest version that all of them speak. Other packages
// do not compare version numbers. They ask whether a version has the feature that they need:
//
//	if protocol.FixedSets.In(s.Speaks()) { … }
//
// A change that an older program would misread needs a new feature in features.go, in a version
// that is not released yet. A release of choir adds at most one version.
package protocol

// The versions. Outside this package, only tests name them by number.
const (
	V1 = 1 // commit 9dce6c9; its messages name no version
	V2 = 2 // commit eccf927
	V3 = 3 // commit 60732f94
	V4 = 4 // commit 4fc93bbf
	V5 = 5

	// Oldest is the version that every program speaks.
	Oldest = V1
	// Current is the newest version that this program speaks.
	Current = V5
)

// Of returns the version that a message or a record names, where 0 means Oldest.
func Of(field uint32) uint32 { return max(field, Oldest) }

// A Feature is a capability that a version introduced, and that all later versions have. Its value
// is that version, so features of one version are equal: do not use them as keys or cases.
type Feature uint32

// In reports whether a version has the feature. An unset version, 0, has none.
func (f Feature) In(version uint32) bool { return version >= f.Version() }

// Version returns the oldest version that has the feature.
func (f Feature) Version() uint32 { return uint32(f) }

// NeededIf returns the feature's version if the feature is used, and Oldest otherwise. The maximum
// of several results is the version that a job or a model requires.
func (f Feature) NeededIf(used bool) uint32 {
	if used {
		return f.Version()
	}
	return Oldest
}
