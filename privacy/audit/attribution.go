package audit

import (
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"time"

	"choir.example/privacy/seal"
)

// Acted names the person who caused the next record, and the time. The coordinator that took the
// call has verified the certificate. Coordinators write it under protocol 3; from the first one on,
// every act needs one. A restore has none: the root signs it, with its time.
type Acted struct {
	Name, Role       string
	Key, Certificate [32]byte // SHA-256 of the person's public key and certificate
	TimeMS           int64    // by that coordinator's clock
}

func (r *Acted) visit(v visitor) {
	v.str(&r.Name)
	v.str(&r.Role)
	v.digest(&r.Key)
	v.digest(&r.Certificate)
	v.int(&r.TimeMS)
}

// Kind returns the kind of the record.
func (*Acted) Kind() Kind { return KindActed }

// IsAct reports whether only a person can cause the record. before is the record before it: a halt
// stops its job in the same act.
func IsAct(before, record Record) bool {
	switch r := record.(type) {
	case *TokenCreated, *TokenRevoked, *NodeRevoked, *PersonRevoked, *OfficerAdmitted,
		*CoordinatorApproved, *CoordinatorRemoved, *CoordinatorRenewed, *RootRotated,
		*JobSubmitted, *JobUpdated, *ReleaseDeleted, *Decision, *Order:
		return true
	case *UpdateSettled:
		return r.Withdrawn
	case *RolledOut:
		return r.By != ""
	case *JobControlled:
		if d, ok := before.(*Decision); ok && d.Action == DecideHalt && d.Job == r.Job {
			return r.Action != "stop"
		}
		return !slices.Contains([]string{"early", "rest", "again", "onward", ActionFail, ActionRetry}, r.Action)
	}
	return false
}

// Check checks that the person may have caused the record.
func (r *Acted) Check(act Record) error {
	role := seal.Role(r.Role)
	if role != seal.RoleOperator && role != seal.RoleOfficer {
		return fmt.Errorf("only operators and officers act, and its role is %.32q", r.Role)
	}
	if err := seal.CheckName(role, r.Name); err != nil {
		return err
	}
	named := r.Name
	switch x := act.(type) {
	case *Acted, *Dated:
		return errors.New("no act follows the person")
	case *Decision:
		named = x.Officer
		if role != seal.RoleOfficer || seal.KeyFingerprint(x.Key) != r.Key {
			return errors.New("its person is not the officer who signed it")
		}
	case *Order:
		named = x.By
	case *JobUpdated:
		named = x.Terms.By
	case *RolledOut:
		named = x.By
	}
	if named != r.Name {
		return fmt.Errorf("it names %.64q, and %s acted", named, r.Name)
	}
	return nil
}

func (h *history) attribute(r *Acted) error {
	switch {
	case r.TimeMS <= 0 || r.TimeMS/dayMS != h.day:
		return fmt.Errorf("%s acted on another day than the log's last date", r.Name)
	case h.revokedCerts[hex.EncodeToString(r.Certificate[:])]:
		return fmt.Errorf("%s acted with a certificate that was revoked", r.Name)
	}
	h.attributed = true
	h.recordCertificate(r.Key, r.Certificate)
	return nil
}

// checkPerson checks a record against the person before it, or the lack of one.
func (h *history) checkPerson(r Record) error {
	if a, ok := h.previous.(*Acted); ok {
		if err := a.Check(r); err != nil {
			return fmt.Errorf("%v: %w", r.Kind(), err)
		}
	} else if h.attributed && IsAct(h.previous, r) {
		return fmt.Errorf("%v lacks its person and time", r.Kind())
	}
	return nil
}

// Holder follows a PersonRevoked, if the operator had the certificate, and says whose it was.
type Holder struct {
	Name, Role  string
	Certificate []byte // DER
}

func (r *Holder) visit(v visitor) {
	v.str(&r.Name)
	v.str(&r.Role)
	v.bytes(&r.Certificate)
}

// Kind returns the kind of the record.
func (*Holder) Kind() Kind { return KindHolder }

// Identity returns whom the root certified with the certificate, which may have expired since.
func (r *Holder) Identity(root *x509.Certificate) (seal.Identity, error) {
	cert, err := x509.ParseCertificate(r.Certificate)
	if err != nil {
		return seal.Identity{}, err
	}
	issued := slices.MaxFunc([]time.Time{cert.NotBefore, root.NotBefore}, time.Time.Compare)
	return seal.VerifyChain([][]byte{r.Certificate}, root, issued)
}

func (h *history) nameHolder(r *Holder) error {
	revoked, ok := h.previous.(*PersonRevoked)
	if !ok || revoked.Fingerprint != sha256.Sum256(r.Certificate) {
		return fmt.Errorf("the certificate of %s is not the one that was just revoked", r.Name)
	}
	id, err := r.Identity(h.root)
	if err != nil || id.Name != r.Name || string(id.Role) != r.Role {
		return fmt.Errorf("the root did not certify %s %s with the revoked certificate", r.Role, r.Name)
	}
	h.recordCertificate(seal.KeyFingerprint(id.Key), revoked.Fingerprint)
	return nil
}

func (h *history) recordCertificate(key, certificate [32]byte) {
	if print := hex.EncodeToString(certificate[:]); !slices.Contains(h.certified[key], print) {
		h.certified[key] = append(h.certified[key], print)
	}
}

// keyRevoked reports whether the log knows certificates of a person's key, and all are revoked.
func (h *history) keyRevoked(key [32]byte) bool {
	known := h.certified[key]
	return len(known) > 0 &&
		!slices.ContainsFunc(known, func(print string) bool { return !h.revokedCerts[print] })
}
