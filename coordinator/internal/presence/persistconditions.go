package presence

import (
	"fmt"
	"time"

	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// Nodes send their conditions again after a restart, so the file matters only for those that are
// off. It may therefore lag: the larger it is, the more rarely it is written.
const (
	conditionsFile      = "conditions"
	savedBytesPerMinute = 64 << 10
	maxSaveInterval     = 3 * time.Hour
)

// saveConditions writes the conditions if one has changed, and if that is due or the end has come.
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

// conditionsToSave returns nil if nothing is to be written now.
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

// loadConditions adds conditions from an earlier process to the nodes that recall has added.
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
