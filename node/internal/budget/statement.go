package budget

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"

	"choir.example/internal/encoding/canon"
	"choir.example/privacy/audit"
	"choir.example/privacy/dp"
)

// A statement is an exported ledger. It is either part of a backup or the final ledger of a retired
// node. Its encoding is statementMagic followed by JSON. A final ledger ends with a signed record
// that names the node's successor.
type statement struct {
	Node string `json:"node"`
	Key  []byte `json:"key"`
	Day  dp.Day `json:"day"`
	// Guarded is true if the node had a privacy policy, or if its rows had been used in a private
	// job.
	Guarded bool     `json:"guarded"`
	Ledger  Snapshot `json:"books"`

	// final is the signed record that names a retired node's successor, or nil if the node has not
	// retired. Decoding does not verify its signature; checkFinal does.
	final *audit.Succeeded
}

const statementMagic = "choir ledger 1\n"

var errNoLedger = errors.New("the ledger is damaged, or is not in the format of this version " +
	"of choir")

func (s statement) encode(cluster string, key ed25519.PrivateKey) ([]byte, error) {
	body, err := json.Marshal(s)
	if err != nil {
		return nil, err
	}
	var final []byte
	if e := s.Ledger.Succession; e.Successor != "" {
		r := &audit.Succeeded{TimeMS: e.RetiredMS, Ledger: sha256.Sum256(body),
			Succession: audit.Succession{Node: e.Successor, From: s.Node, Basis: audit.BasisFinal}}
		r.Sign(cluster, key)
		final = audit.Encode(r)
	}
	var w canon.Writer
	w.Fixed([]byte(statementMagic))
	w.Bytes(body)
	w.Bytes(final)
	return w.Buf, nil
}

func decodeStatement(b []byte) (s statement, err error) {
	r := canon.NewReader(b)
	magic, body, final := r.Fixed(len(statementMagic)), r.Bytes(), r.Bytes()
	if r.Close() != nil || string(magic) != statementMagic || json.Unmarshal(body, &s) != nil ||
		len(s.Key) != ed25519.PublicKeySize {
		return s, errNoLedger
	}
	if len(final) > 0 {
		s.final = decodeClaim(final)
		if s.final == nil || s.final.Basis != audit.BasisFinal || s.final.From != s.Node ||
			s.final.Ledger != sha256.Sum256(body) {
			return s, errors.New("the ledger was modified after it was signed")
		}
	}
	return s, nil
}

// decodeClaim decodes an audit record which states that one node succeeds another. It returns nil
// if b is not such a record.
func decodeClaim(b []byte) *audit.Succeeded {
	record, _ := audit.Decode(b)
	r, _ := record.(*audit.Succeeded)
	return r
}

// checkFinal checks that the statement is the signed final ledger of a retired node, and that it
// names the given successor.
func (s statement) checkFinal(cluster, successor string) error {
	switch {
	case s.final == nil:
		return errors.New("the ledger is not final; run choir node retire on the old machine to write " +
			"a final ledger")
	case !s.final.SignedBy(cluster, s.Key):
		return fmt.Errorf("the ledger was not signed by node %.64q in this federation", s.Node)
	case s.final.Node != successor:
		return fmt.Errorf("node %.64q transferred its ledger to %.64q, but this is node %s", s.Node,
			s.final.Node, successor)
	}
	return nil
}

// Origin returns the node and the UTC date of an exported ledger, and whether it is this node's
// own. The results are zero for a backup without a ledger.
func (k *Succession) Origin(exported []byte) (node, day string, own bool) {
	s, err := decodeStatement(exported)
	if err != nil {
		return "", "", false
	}
	return s.Node, s.Day.String(), bytes.Equal(s.Key, k.public())
}
