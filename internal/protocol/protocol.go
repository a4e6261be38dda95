// Package protocol defines the versions of everything that coordinators and nodes must interpret in
// the same way: the rules for applying the log, the commands in it, and the formats of tasks,
// updates and releases.
//
// A federation is upgraded one machine at a time. Each build of choir works with peers from Floor
// to Current, and refuses older ones. Only the state machine, the audit verifier and the readers of
// stored files test a feature at or below the floor. Other packages test only newer features, and
// refuse or wait instead of falling back:
//
//	if !protocol.LeaderDecisions.In(s.Speaks()) { … }
//
// A change that an older build would misinterpret needs a new feature in features.go, in a protocol
// version that has not been released yet. A release of choir adds at most one protocol version.
package protocol

// The protocol versions. Outside this package, only tests refer to them by number.
const (
	V1 = 1 // V1 is the protocol of commit 9dce6c9. Its messages have no version field.
	V2 = 2 // commit eccf927
	V3 = 3 // commit 60732f94
	V4 = 4 // commit 4fc93bbf
	V5 = 5 // commit 08cc06ab6
	V6 = 6 // commit 9785b198b
	V7 = 7 // commit 310156eba
	V8 = 8 // not released

	// Oldest is the version in which every Raft log starts.
	Oldest = V1
	// Floor is the oldest version that peers may speak. Only the state machine, the audit verifier
	// and the readers of stored files know the versions below it.
	Floor = V7
	// Current is the newest version that this build supports.
	Current = V8
)

// Of interprets the version field of a message or a record, in which 0 means Oldest.
func Of(field uint32) uint32 { return max(field, Oldest) }

// A Feature is a capability that one protocol version introduced and that all later versions have.
// Its value is that version number. Features of the same version therefore compare equal, so do not
// use them as map keys or switch cases.
type Feature uint32

// In reports whether a protocol version has the feature. Version 0 (unset) has no features.
func (f Feature) In(version uint32) bool { return version >= f.Version() }

// Version returns the oldest version that has the feature.
func (f Feature) Version() uint32 { return uint32(f) }

// NeededIf returns the protocol version that introduced the feature if used is true, and Oldest
// otherwise. To find the version that a job or a model requires, call NeededIf for each feature and
// take the maximum.
func (f Feature) NeededIf(used bool) uint32 {
	if used {
		return f.Version()
	}
	return Oldest
}
