package rounds

import (
	"sync"

	"choir.example/internal/secagg"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// mailbox holds the secure aggregation messages that nodes have sent for the current step of each
// masked round, one per node. It exists only in the leader's memory. After a leader change, the
// other coordinators relay the messages again. The zero value is an empty mailbox.
type mailbox struct {
	notifier Notifier // notified of each new message

	mu    sync.Mutex // guards byJob
	byJob map[string]*stepMessages
}

type stepMessages struct {
	opened uint64 // Raft index at which the attempt opened
	step   choirv1.Step
	byNode map[string]nodeMessage
}

// nodeMessage is a verified secure aggregation message from a node.
type nodeMessage struct {
	// `message` is the content that the node sent. In the protocol's "unmask" step, it holds
	// decrypted secret shares, which must not be disclosed.
	message []byte
	// `keys` holds the public keys that the node has announced. In the protocol's "keys" step, they
	// are for this round. In its "input" step, they are for the next round.
	keys *secagg.Announcement
	// distant is true if the node asks for its next group early; see prepareForDistantNodes.
	distant bool
	// probe is true if the message is a test of whether the node computes its masks correctly; see
	// probe.go.
	probe bool
}

// put stores a node's message for a round's current step, and drops the messages of earlier steps.
// A second message from the same node replaces the first, because the node may have restarted and
// generated new keys.
func (m *mailbox) put(job string, r *state.Round, node string, l nodeMessage) {
	m.mu.Lock()
	defer m.mu.Unlock()
	box := m.byJob[job]
	if box == nil || box.opened < r.Opened || box.opened == r.Opened && box.step < r.Masks.Step {
		if m.byJob == nil {
			m.byJob = map[string]*stepMessages{}
		}
		box = &stepMessages{opened: r.Opened, step: r.Masks.Step, byNode: map[string]nodeMessage{}}
		m.byJob[job] = box
	}
	if box.belongsTo(r) {
		box.byNode[node] = l
		m.notifier.Notify()
	}
}

func (b *stepMessages) belongsTo(r *state.Round) bool {
	return b != nil && b.opened == r.Opened && b.step == r.Masks.Step
}

// get returns a node's message for a round's current step.
func (m *mailbox) get(job string, r *state.Round, node string) (l nodeMessage, ok bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if box := m.byJob[job]; box.belongsTo(r) {
		l, ok = box.byNode[node]
	}
	return l, ok
}

// of returns the messages of a group's members for a round's current step.
func (m *mailbox) of(job string, r *state.Round, group int) secagg.Messages {
	members := r.Masks.Groups[group].Members
	all := make(secagg.Messages, len(members))
	for i, node := range members {
		l, _ := m.get(job, r, node)
		all[i] = l.message
	}
	return all
}

// drop deletes the messages of an attempt.
func (m *mailbox) drop(job string, r *state.Round) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if box := m.byJob[job]; box != nil && box.opened <= r.Opened {
		delete(m.byJob, job)
	}
}
