package state

import (
	"cmp"
	"crypto/sha256"
	"crypto/x509"
	"fmt"

	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// attribution puts the person of a command before the first record that the command causes. So a
// command that changes nothing records nobody, and no rule has to know who asked.
type attribution struct {
	person   *audit.Acted // nil if no person asked
	revoked  bool         // the person's certificate, before this command
	recorded bool
	previous audit.Record // last record of this command
	refusal  error
}

// applyAs applies a command, as the act of its person if it has one.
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

// attribute precedes each record. It records the person, or refuses an act that lacks one.
func (t *transition) attribute(r audit.Record) {
	by := &t.by
	switch r.(type) {
	case *audit.Acted, *audit.Dated, *audit.ProtocolAdopted, *audit.OfficerRequired, *audit.Weights:
		return // they only prepare an act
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
		by.refusal = fmt.Errorf("%w: %v lacks its person; try again", ErrFormat, r.Kind())
	}
	by.previous = r
}

// recordRevokedHolder records whose certificate was just revoked, if the present root issued it.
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
