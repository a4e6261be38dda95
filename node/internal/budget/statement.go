package budget

import (
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"

	"choir.example/internal/encoding/canon"
	"choir.example/privacy/audit"
	"choir.example/privacy/dp"
)

// A statement is a ledger as it leaves its machine, in a backup or as a final ledger. It is
// statementMagic, the JSON, and the signed record of the succession if the node has retired.
type statement struct {
	Node    string   `json:"node"`
	Key     []byte   `json:"key"`
	Day     dp.Day   `json:"day"`
	Guarded bool     `json:"guarded"` // the node had a policy, or rows that were in a private job
	Ledger  Snapshot `json:"books"`

	final *audit.Succeeded // its signature is not checked yet
}

const statementMagic = "choir ledger 1\n"

var errNoLedger = errors.New("it is not a ledger that this version of choir wrote, or is damaged")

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
			return s, errors.New("it was changed after it was signed")
		}
	}
	return s, nil
}

// decodeClaim returns nil unless the bytes are the record of a succession.
func decodeClaim(b []byte) *audit.Succeeded {
	record, _ := audit.Decode(b)
	r, _ := record.(*audit.Succeeded)
	return r
}

// checkFinal refuses a statement unless its node has retired in favour of successor.
func (s statement) checkFinal(cluster, successor string) error {
	switch {
	case s.final == nil:
		return errors.New("it is not final: choir node retire on the old machine writes one")
	case !s.final.SignedBy(cluster, s.Key):
		return fmt.Errorf("node %.64q has not signed it in this federation", s.Node)
	case s.final.Node != successor:
		return fmt.Errorf("node %.64q has passed its ledger to %.64q, and this is node %s", s.Node,
			s.final.Node, successor)
	}
	return nil
}
