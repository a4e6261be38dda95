package presence

import (
	"fmt"
	"time"

	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// Nodes resend their conditions after a coordinator restarts, so the conditions file matters only
// for nodes that are offline. It may therefore be out of date: the larger the file, the less often
// it is written.
const (
	conditionsFile      = "conditions"
	savedBytesPerMinute = 64 << 10
	maxSaveInterval     = 3 * time.Hour
)

// saveConditions writes the conditions file if a condition has changed and the save interval has
// elapsed. If the final argument is true, it ignores the interval.
func (p *Tracker) saveConditions(final bool) error {
	changed := p.conditionsToSave(final)
	if changed == nil {
		return nil
	}
	plain, err := proto.Marshal(changed)
	if err == nil {
		err = p.cfg.Gate.Write(func() error { return p.file(conditionsFile).Write(plain) })
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.unsaved = p.unsaved || err != nil
	p.savedAt = p.cfg.Now()
	p.savePause = min(time.Duration(len(plain)/savedBytesPerMinute)*time.Minute, maxSaveInterval)
	return err
}

// conditionsToSave returns all conditions, or nil if no write is due.
func (p *Tracker) conditionsToSave(final bool) *choirv1.PresenceReply {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.unsaved || !final && p.cfg.Now().Sub(p.savedAt).Abs() < p.savePause {
		return nil
	}
	p.unsaved = false
	all := &choirv1.PresenceReply{}
	for node, r := range p.nodes {
		if r.condition.digest != 0 {
			all.Conditions = append(all.Conditions,
				&choirv1.NodeCondition{Node: node, Condition: r.condition.encoded, Known: true})
		}
	}
	return all
}

// loadConditions loads the conditions saved by an earlier process. Call it after restoreLastSeen,
// which adds the nodes.
func (p *Tracker) loadConditions() error {
	saved := &choirv1.PresenceReply{}
	plain, _, err := p.file(conditionsFile).Read()
	if err == nil {
		err = proto.Unmarshal(plain, saved)
	}
	if err != nil {
		return fmt.Errorf("read %s: %w", conditionsFile, err)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, one := range saved.Conditions {
		if r := p.nodes[one.Node]; r != nil {
			r.condition = conditionOf(one.Condition)
		}
	}
	return nil
}
