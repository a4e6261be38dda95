package masking

import (
	"context"
	"crypto/ed25519"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"choir.example/internal/secagg"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// A peer that moves to another machine gets a new key. The node treats both keys as one party if
// the old key has signed the new one, and a majority of the coordinators has logged that. It then
// never accepts the old key again.

// replacementsFile holds the verified replacements, oldest first.
const replacementsFile = "replacements"

// Replacement is a verified change of a party's key.
type Replacement struct {
	From   string            `json:"from"`
	To     string            `json:"to"`
	OldKey ed25519.PublicKey `json:"old_key"`
	NewKey ed25519.PublicKey `json:"new_key"`
}

// Replacements lists changes of keys in the order of the audit log. It is immutable.
type Replacements []Replacement

// Replacements returns the changes of keys that the node has verified.
func (r *Records) Replacements() (moves Replacements, err error) {
	body, err := r.load(filepath.Join(r.dir, replacementsFile))
	if err == nil && body != nil {
		err = json.Unmarshal(body, &moves)
	}
	return moves, err
}

// FollowMoves fetches the replacements that w's task announces, and applies all known ones to w.
// Call it between Admit and Begin.
func (all *Sessions) FollowMoves(ctx context.Context, w *Work) error {
	own := all.deps.Key.Public().(ed25519.PublicKey)
	if last := w.Task.LastReplacement; all.movesAt == nil || *all.movesAt != last {
		known, err := all.deps.Records.Replacements()
		all.moves = known
		if err == nil && last > 0 {
			err = all.fetchMoves(ctx)
		}
		_, replaced := all.moves.Pins(w.Owner.Peers, own)
		for _, m := range replaced {
			if !known.retires(m.OldKey) {
				all.deps.Log.Warn("a pinned peer has moved; its pin now applies to its successor",
					"peer", m.From, "successor", m.To, "fingerprint", Fingerprint(m.NewKey))
			}
		}
		if err != nil {
			all.movesAt = nil
			return err
		}
		all.movesAt = &last
	}
	w.moves = all.moves
	w.Owner.Peers, _ = all.moves.Pins(w.Owner.Peers, own)
	return nil
}

// fetchMoves verifies and saves replacements until the coordinators have no more.
func (all *Sessions) fetchMoves(ctx context.Context) error {
	for {
		req, moves := &choirv1.ReplacementsRequest{}, all.moves
		for _, m := range moves {
			req.Known = append(req.Known, binary.BigEndian.Uint64(m.OldKey))
		}
		err := all.deps.Replacements(ctx, req, func(proofs [][]byte) (err error) {
			moves, err = all.withProven(ctx, proofs)
			return err
		})
		if err != nil {
			return &Refusal{fmt.Errorf("the node cannot verify the moves of other nodes: %w", err)}
		}
		if len(moves) == len(all.moves) {
			return nil
		}
		body, _ := json.Marshal(moves) // only strings and bytes
		r := all.deps.Records
		if err := r.save(filepath.Join(r.dir, replacementsFile), body); err != nil {
			return err
		}
		all.moves = moves
	}
}

// withProven returns the known replacements, followed by the proven ones.
func (all *Sessions) withProven(ctx context.Context, proofs [][]byte) (Replacements, error) {
	moves := slices.Clip(all.moves)
	for _, proof := range proofs {
		record, err := all.deps.Committed(ctx, proof)
		if err != nil {
			return nil, err
		}
		r, ok := record.(*audit.KeyReplaced)
		if !ok || moves.retires(r.OldKey) || moves.retires(r.NewKey) {
			return nil, errors.New("the proof is not for the first replacement of a key")
		}
		if err := r.Verify(all.deps.Records.cluster); err != nil {
			return nil, err
		}
		moves = append(moves, Replacement{r.From, r.Node, r.OldKey, r.NewKey})
	}
	return moves, nil
}

func (moves Replacements) retires(key ed25519.PublicKey) bool {
	return slices.ContainsFunc(moves, func(m Replacement) bool { return m.OldKey.Equal(key) })
}

// Pins applies the replacements to the result of ReadPeers, and also returns those that changed a
// pin. A party counts once even if both its keys are listed, and the node's own party not at all.
func (moves Replacements) Pins(
	listed [][32]byte, own ed25519.PublicKey,
) (pins [][32]byte, replaced Replacements) {
	pins = slices.Clone(listed)
	for _, m := range slices.Backward(moves) {
		if m.NewKey.Equal(own) {
			own, pins = m.OldKey, unpin(pins, m.OldKey)
		}
	}
	for _, m := range moves {
		before := len(pins)
		if pins = unpin(pins, m.OldKey); len(pins) < before {
			pins, replaced = append(pins, seal.KeyFingerprint(m.NewKey)), append(replaced, m)
		}
	}
	return distinctPins(pins), replaced
}

func unpin(pins [][32]byte, key ed25519.PublicKey) [][32]byte {
	fingerprint := seal.KeyFingerprint(key)
	return slices.DeleteFunc(pins, func(pin [32]byte) bool { return pin == fingerprint })
}

// checkGroup rejects a group in which a replaced key takes part.
func (moves Replacements) checkGroup(members []secagg.Member, sharers secagg.Set) error {
	for i := range sharers.All() {
		if moves.retires(members[i].Key) {
			return &Refusal{errors.New("the group contains the old key of a node that has moved")}
		}
	}
	return nil
}

// identify returns the id of a sum of `content` over the given nodes. If the job's history has that
// sum over the same parties under earlier keys, it returns the recorded id.
func (r *Records) identify(w *Work, content [32]byte, nodes []ed25519.PublicKey) sumID {
	keys, earlier := slices.Clone(nodes), []sumID(nil)
	for _, m := range slices.Backward(w.moves) {
		isSuccessor := func(key ed25519.PublicKey) bool { return m.NewKey.Equal(key) }
		if i := slices.IndexFunc(keys, isSuccessor); i >= 0 {
			keys[i] = m.OldKey
			earlier = append(earlier, sumID{content, digestOf(keys)})
		}
	}
	if len(earlier) > 0 {
		u, _ := r.history(w.Task.Key.Job) // recording the sum reports a damaged history
		for _, id := range earlier {
			if slices.Contains(u.sums, id) {
				return id
			}
		}
	}
	return sumID{content, digestOf(nodes)}
}
