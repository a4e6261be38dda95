package presence

import (
	"cmp"
	"time"

	"choir.example/coordinator/internal/attempt"
	"choir.example/internal/reasons"
	choirv1 "choir.example/proto/choir/v1"
)

// Status is the state of a node, as derived from its calls to the coordinators.
type Status struct {
	Ago      time.Duration // time since the node's last call ended; 0 during a call
	Protocol uint32        // newest protocol version that the node supports; 0 until it polls
	Working  string        // the job whose task the node has received but not completed
	// Left is true if the node has announced that it is leaving, or has lost its connection and not
	// reconnected in time.
	Left bool
	// Resting is true if the node is connected but accepts no tasks, for example outside its
	// training hours.
	Resting bool
	// Unfit is the reason why the node cannot participate in the job that the caller asked about.
	// It is nil if the node can participate.
	Unfit *reasons.Reason
	// Spent is true if the node cannot participate because its privacy budget ran out during the
	// job.
	Spent bool
	// Restored is true if this status was loaded from disk, and the node has not called since the
	// coordinator restarted.
	Restored bool

	// Preparing is true if the node is only temporarily unable to participate, because it is still
	// fetching the job's text encoder or encoding its texts.
	Preparing bool

	// unfitTerms is the digest of the job terms at the time when the node reported that it cannot
	// participate (see Unfit). It is empty if unknown.
	unfitTerms string

	Report    *choirv1.NodeReport // the node's latest report
	Expires   int64               // certificate expiry in Unix milliseconds; 0 if unknown
	reportAgo time.Duration       // age of the Report and Expires fields
	condition conditionRef
	// ImportAlerts lists the tables for which the node reports the alert code "import".
	ImportAlerts []string

	Progress *choirv1.Progress // progress on the node's latest task; nil if unknown
	Stalled  time.Duration     // time since Progress last advanced
}

// Present reports whether the node can be given a task soon.
func (s Status) Present() bool { return !s.Left && s.Ago <= Window }

// Statuses maps node names to their status.
type Statuses map[string]Status

// Present reports whether a node can be given a task soon.
func (s Statuses) Present(node string) bool {
	one, known := s[node]
	return known && one.Present()
}

// merge combines another coordinator's status of a node with the status in s. Most fields are taken
// from the coordinator that the node called most recently. The exceptions are the task progress,
// the status report and the health report. Each is taken from the coordinator that has the newer
// value, because a node may poll one coordinator and upload to another.
func (s Statuses) merge(node string, other Status) {
	own, known := s[node]
	if !known || other.Ago < own.Ago || other.Ago == own.Ago && own.Left {
		own, other = other, own
	}
	own.Protocol = cmp.Or(own.Protocol, other.Protocol)
	if other.hasNewerProgress(own) {
		own.Progress, own.Stalled = other.Progress, other.Stalled
	}
	if other.Expires > 0 && (own.Expires == 0 || other.reportAgo < own.reportAgo) {
		own.Report, own.Expires, own.reportAgo = other.Report, other.Expires, other.reportAgo
		own.Protocol = max(own.Protocol, other.Protocol)
	}
	if other.condition.isNewer(own.condition) {
		own.condition = other.condition
		own.ImportAlerts = other.ImportAlerts
	}
	s[node] = own
}

// hasNewerProgress reports whether s has more recent task progress than the other status. Two
// coordinators may have sent the node the same task. If only one of them has seen the node start
// work on it, that coordinator's progress is treated as newer.
func (s Status) hasNewerProgress(than Status) bool {
	if s.Progress == nil || than.Progress == nil {
		return s.Progress != nil
	}
	begun := s.Progress.Stage != choirv1.Stage_STAGE_UNSPECIFIED
	if attempt.Of(s.Progress.Key) == attempt.Of(than.Progress.Key) &&
		begun != (than.Progress.Stage != choirv1.Stage_STAGE_UNSPECIFIED) {
		return begun
	}
	return s.Stalled < than.Stalled
}
