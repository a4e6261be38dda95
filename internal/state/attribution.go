package state

import (
	"cmp"
	"crypto/sha256"
	"crypto/x509"
	"fmt"

	"choir.example/internal/protocol"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// attribution tracks the person who issued the command that is being applied. An audit record that
// names the person is inserted automatically, just before the command's first record. The command
// handlers therefore need no code for this, and a command that changes nothing leaves no record of
// the person.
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

// attribute ensures that the audit log names the person who issued a command. It is called before
// each record r is appended. If r is the command's first record, attribute inserts a record with
// the person's name before it. If r requires a named person and the command has none, attribute
// makes the command fail.
func (t *transition) attribute(r audit.Record) {
	by := &t.by
	switch r.(type) {
	case *audit.Acted, *audit.Dated, *audit.ProtocolAdopted, *audit.OfficerRequired, *audit.Weights:
		// These records only give context, such as the date, for the record that follows. They
		// describe no action, so they need not name a person.
		return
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

// recordRevokedHolder adds the name and role in a revoked certificate to the audit log, so that the
// log shows who was revoked. It does nothing unless the current root issued the certificate.
func (t *transition) recordRevokedHolder(revoked Digest, certificate []byte) {
	root, err := x509.ParseCertificate(t.Root)
	if err != nil || sha256.Sum256(certificate) != revoked {
		return
	}
	holder := &audit.Holder{Certificate: certificate}
	id, err := holder.Identity(root)
	// Older coordinators cannot read an enroller's certificate, and all must write the same log.
	if err == nil && (id.Role != seal.RoleEnroller || protocol.Devices.In(t.Speaks())) {
		holder.Name, holder.Role = id.Name, string(id.Role)
		t.record(holder)
	}
}
