package witness

import (
	"errors"
	"fmt"
	"slices"

	"choir.example/internal/protocol"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

var (
	errBehind       = errors.New("the coordinator's log is shorter than one that this node has seen")
	errFork         = errors.New("the coordinator's log does not extend the one that this node has seen")
	errOtherHistory = errors.New("its head is of another history than this node has seen")
	errNoProofs     = errors.New("the coordinator gives no consistency proofs, which the federation " +
		"owes since protocol 3; upgrade it")
)

// view is the kept heads while a coordinator's reply changes them.
type view struct {
	audit.KeptHeads
	w *Witness
}

func (v *view) isEmpty() bool { return v.Newest.Head.Size == 0 }

// restore returns the number of the last restore before the newest head.
func (v *view) restore() uint64 { return audit.RestoreBefore(v.Newest.Roster.Version) }

// advance makes a head the newest.
func (v *view) advance(k audit.KeptHead) {
	if !sameHead(v.Newest.Head, k.Head) {
		v.Newest, v.Root = k, seal.Fingerprint(v.w.Roots().Present().Raw)
	}
}

// acceptUnproved takes a head from coordinators that may be too old to prove anything.
func (v *view) acceptUnproved(k audit.KeptHead) error {
	if v.Proves || len(v.Fork) > 0 {
		return errNoProofs
	}
	if k.Head.Size > v.Newest.Head.Size || audit.RestoreBefore(k.Roster.Version) > v.restore() {
		v.advance(k)
	}
	return nil
}

// accept advances to the head in a reply. That head must also extend the offered one, if any.
func (v *view) accept(reply *choirv1.ProveHeadReply, offered *audit.KeptHead) error {
	h, err := audit.DecodeHead(reply.Head)
	if err != nil {
		return err
	}
	next, err := v.w.verify(h)
	if err != nil {
		return err
	}
	v.Proves = v.Proves || protocol.ConsistencyProofs.In(reply.Protocol)
	if !v.isEmpty() {
		if err := v.checkSuccessor(next, reply); err != nil {
			return err
		}
	}
	v.advance(next)
	if offered == nil {
		return nil
	}
	err = extends(h, offered.Head, reply)
	if errors.Is(err, errFork) {
		v.recordFork(next, *offered)
		return errOtherHistory
	}
	return err
}

// checkSuccessor checks that a head may come after the newest.
func (v *view) checkSuccessor(next audit.KeptHead, reply *choirv1.ProveHeadReply) error {
	err := extends(next.Head, v.Newest.Head, reply)
	r := v.justifyingRestore(next, reply)
	if r == nil {
		if errors.Is(err, errFork) {
			v.recordFork(v.Newest, next)
		}
		return err
	}
	lost := slices.Concat(v.Lost, v.Fork)
	if err != nil {
		lost = append(lost, v.Newest)
		v.w.Log.Warn("a restore lost records of the audit log that this node had seen",
			"restore", r.Number, "seen", v.Newest.Head.Size, "kept", r.Records)
	}
	v.Lost, v.Fork = lost[max(0, len(lost)-audit.MaxLostHeads):], nil
	return nil
}

// recordFork keeps the first evidence of a fork.
func (v *view) recordFork(known, other audit.KeptHead) {
	if len(v.Fork) == 0 {
		v.Fork = []audit.KeptHead{known, other}
	}
}

// justifyingRestore returns the restore in a reply if it lets the log start over: the root signed
// it, it lies between the newest head and the next, and the next one continues its backup. A
// roster's version alone would not do, since coordinators choose it.
func (v *view) justifyingRestore(
	next audit.KeptHead, reply *choirv1.ProveHeadReply,
) *audit.Restored {
	record, _ := audit.Decode(reply.Restored) // most replies have none
	r, ok := record.(*audit.Restored)
	if !ok || r.Number <= v.restore() || r.Number > audit.RestoreBefore(next.Roster.Version) ||
		extends(next.Head, audit.Head{Size: r.Records, Root: r.Root}, reply) != nil {
		return nil
	}
	for _, root := range slices.Backward(v.w.Roots().Roots()) {
		if r.Verify(root) == nil {
			return r
		}
		if seal.Fingerprint(root.Raw) == v.Root {
			break // roots that were replaced before the newest head have no say
		}
	}
	return nil
}

// extends checks by the prefixes in a reply that the log under a head begins with an older one's.
func extends(h, older audit.Head, reply *choirv1.ProveHeadReply) error {
	if h.Size < older.Size {
		return fmt.Errorf("%w: %d records, not %d", errBehind, h.Size, older.Size)
	}
	p, err := prefixOf(reply, older.Size)
	if h.Size == older.Size { // the signatures say it all
		p, err = audit.Prefix{Size: h.Size, Root: h.Root}, nil
	}
	if err == nil {
		err = p.Verify(h)
	}
	if err == nil && p.Root != older.Root {
		err = errFork
	}
	return err
}

func prefixOf(reply *choirv1.ProveHeadReply, size uint64) (audit.Prefix, error) {
	i := slices.IndexFunc(reply.Prefixes,
		func(p *choirv1.LogPrefix) bool { return p.GetSize() == size })
	if i < 0 {
		return audit.Prefix{}, fmt.Errorf("there is no consistency proof for %d records", size)
	}
	p, hashes := reply.Prefixes[i], [][32]byte{}
	for _, hash := range append([][]byte{p.Root}, p.Path...) {
		if len(hash) != 32 {
			return audit.Prefix{}, fmt.Errorf("a consistency proof has a hash of %d bytes", len(hash))
		}
		hashes = append(hashes, [32]byte(hash))
	}
	return audit.Prefix{Size: size, Root: hashes[0], Path: hashes[1:]}, nil
}
