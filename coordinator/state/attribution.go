package state

import (
	"cmp"
	"crypto/sha256"
	"crypto/x509"
	"fmt"

	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// attribution tracks the person who issued a command. A record that names the person is inserted
// before the first audit record that the command produces. As a result, a command that changes
// nothing records no person, and the command handlers need not deal with people.
type attribution struct {
	person   *audit.Acted // nil if no person issued the command
	revoked  bool         // the person's certificate was revoked before this command
	recorded bool
	previous audit.Record // last record that this command produced
	refusal  error
}

// applyAs applies a command and attributes it to the person who issued it, if any.
func (t *transition) applyAs(c *choirv1.Command) error {
	if err := t.recordWeights(c.Weights, c.GetCloseRound() == nil); err != nil {
		return err
	}
	if a := c.Act; a != nil {
		key, noKey := digest("act.key", a.Key)
		certificate, noCertificate := digest("act.certificate", a.Certificate)
		if err := cmp.Or(noKey, noCertificate, checkTime(a.TimeMs)); err != nil {
			return err
		}
		t.recordDate(a.TimeMs)
		t.by = attribution{revoked: t.Revoked[certificate.String()], person: &audit.Acted{
			Name: a.Name, Role: a.Role, Key: key, Certificate: certificate, TimeMS: a.TimeMs}}
	}
	if err := t.apply(c); err != nil {
		return err
	}
	return t.by.refusal
}

// attribute runs before each audit record is appended. It records the person who issued the
// command, or rejects the command if the record requires a person and there is none.
func (t *transition) attribute(r audit.Record) {
	by := &t.by
	switch r.(type) {
	case *audit.Acted, *audit.Dated, *audit.ProtocolAdopted, *audit.OfficerRequired, *audit.Weights:
		return // these records are not actions; they only precede an action's record
	}
	switch {
	case by.person != nil && !by.recorded:
		by.recorded, t.Named = true, true
		if err := by.person.Check(r); err != nil {
			by.refusal = fmt.Errorf("%w: %v: %w", ErrFormat, r.Kind(), err)
		} else if by.revoked {
			by.refusal = fmt.Errorf("the certificate of %s was revoked", by.person.Name)
		}
		t.record(by.person)
	case t.Named && audit.IsAct(by.previous, r):
		by.refusal = fmt.Errorf("%w: %v does not identify the person who requested it; try again",
			ErrFormat, r.Kind())
	}
	by.previous = r
}

// recordRevokedHolder records the holder of a certificate that was just revoked, if the current
// root issued the certificate.
func (t *transition) recordRevokedHolder(revoked Digest, certificate []byte) {
	root, err := x509.ParseCertificate(t.Root)
	if err != nil || sha256.Sum256(certificate) != revoked {
		return
	}
	holder := &audit.Holder{Certificate: certificate}
	if id, err := holder.Identity(root); err == nil {
		holder.Name, holder.Role = id.Name, string(id.Role)
		t.record(holder)
	}
}
