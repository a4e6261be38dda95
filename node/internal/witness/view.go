package witness

import (
	"errors"
	"fmt"
	"slices"

	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

var (
	errBehind = errors.New("the coordinator's audit log is shorter than a log that this node " +
		"has already seen")
	errFork = errors.New("the coordinator's audit log does not extend the log that this " +
		"node has seen")
	errOtherHistory = errors.New("the log head belongs to a different history than the one this " +
		"node has seen")
)

// view is a temporary copy of the audit log heads that the node has stored. The witness modifies
// the copy as it processes a coordinator's reply, and then saves it.
type view struct {
	audit.KeptHeads
	w *Witness
}

func (v *view) isEmpty() bool { return v.Newest.Head.Size == 0 }

// restore returns the sequence number of the federation's last restore from a backup, according to
// the newest stored log head. It returns 0 if there has been no restore.
func (v *view) restore() uint64 { return audit.RestoreBefore(v.Newest.Roster.Version) }

// advance makes k the newest log head.
func (v *view) advance(k audit.KeptHead) {
	if !sameHead(v.Newest.Head, k.Head) {
		v.Newest, v.Root = k, seal.Fingerprint(v.w.Roots().Present().Raw)
	}
}

// accept verifies the log head in a coordinator's reply and stores it as the newest head. `offered`
// is an optional second log head. If it is not nil, accept also checks that the log in the reply is
// a continuation of the log that `offered` describes.
func (v *view) accept(reply *choirv1.ProveHeadReply, offered *audit.KeptHead) error {
	h, err := audit.DecodeHead(reply.Head)
	if err != nil {
		return err
	}
	next, err := v.w.verify(h)
	if err != nil {
		return err
	}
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

// checkSuccessor checks that a new log head (`next`) may replace the node's newest stored head.
// Either the new head's log must be a continuation of the stored head's log, or the reply must
// prove that the federation was restored from a backup.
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
		v.w.Log.Warn("the federation was restored from a backup that lacks some audit log records "+
			"already seen by this node",
			"restore", r.Number, "seen", v.Newest.Head.Size, "kept", r.Records)
	}
	v.Lost, v.Fork = lost[max(0, len(lost)-audit.MaxLostHeads):], nil
	return nil
}

// recordFork stores two conflicting log heads as evidence, unless a fork is already recorded.
func (v *view) recordFork(known, other audit.KeptHead) {
	if len(v.Fork) == 0 {
		v.Fork = []audit.KeptHead{known, other}
	}
}

// justifyingRestore checks whether a reply proves that the federation was restored from a backup. A
// restore explains why records are missing from the audit log. The function returns the reply's
// restore record if all of the following hold, and nil otherwise:
//
//   - The record is signed with the federation's root key.
//   - The restore happened after the newest stored log head and before the new head (`next`).
//   - The new head's log is a continuation of the backup's log.
//
// A restore can also be inferred from the roster's version number. That is not proof, because the
// coordinators choose the number.
func (v *view) justifyingRestore(
	next audit.KeptHead, reply *choirv1.ProveHeadReply,
) *audit.Restored {
	// Most replies contain no restore record. Decoding then fails, and the type assertion below
	// handles that.
	record, _ := audit.Decode(reply.Restored)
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
			// Stop at the root certificate that was current when the newest log head was stored.
			// Older roots had already been replaced by then, so they are not trusted.
			break
		}
	}
	return nil
}

// extends checks that the log of head h is a continuation of the log of the older head. It uses the
// consistency proofs in the reply.
func extends(h, older audit.Head, reply *choirv1.ProveHeadReply) error {
	if h.Size < older.Size {
		return fmt.Errorf("%w: %d records instead of %d", errBehind, h.Size, older.Size)
	}
	p, err := prefixOf(reply, older.Size)
	// Logs of the same size need no consistency proof. It is enough to compare their signed root
	// hashes.
	if h.Size == older.Size {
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
			return audit.Prefix{}, fmt.Errorf("a consistency proof contains a hash of %d bytes; expected 32",
				len(hash))
		}
		hashes = append(hashes, [32]byte(hash))
	}
	return audit.Prefix{Size: size, Root: hashes[0], Path: hashes[1:]}, nil
}
