package audit

import (
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"time"

	"choir.example/internal/protocol/device"
	"choir.example/privacy/seal"
)

// Acted is a log record that identifies the person who caused the next record, and when. The
// coordinator that handled the request has verified the person's certificate.
//
// Coordinators write Acted records from protocol version 3 on. Once a log contains an Acted record,
// every later action by a person (see IsAct) must be preceded by its own Acted record. A restore
// needs no Acted record, because the root key signs the restore, including its time.
type Acted struct {
	Name, Role       string
	Key, Certificate [32]byte // SHA-256 of the person's public key and certificate
	TimeMS           int64    // according to the coordinator's clock
}

func (r *Acted) visit(v visitor) {
	v.str(&r.Name)
	v.str(&r.Role)
	v.digest(&r.Key)
	v.digest(&r.Certificate)
	v.int(&r.TimeMS)
}

// Kind returns KindActed.
func (*Acted) Kind() Kind { return KindActed }

// IsAct reports whether a record describes an action that only a person can take, such as
// submitting a job. `before` is the preceding record in the log. It is needed because an officer's
// decision to halt a job is directly followed by a "stop" record, which is not a separate action.
func IsAct(before, record Record) bool {
	switch r := record.(type) {
	case *TokenCreated, *TokenRevoked, *NodeRevoked, *PersonRevoked, *OfficerAdmitted,
		*CoordinatorApproved, *CoordinatorRemoved, *CoordinatorRenewed, *RootRotated,
		*JobSubmitted, *JobUpdated, *Decision, *Order:
		return true
	case *ReleaseDeleted:
		return !r.Surplus
	case *UpdateSettled:
		return r.Withdrawn
	case *RolledOut:
		return r.By != ""
	case *JobControlled:
		if d, ok := before.(*Decision); ok && d.Action == DecideHalt && d.Job == r.Job {
			return r.Action != "stop"
		}
		return !slices.Contains([]string{"early", "rest", "again", "onward", ActionFail, ActionRetry,
			ActionBacktested}, r.Action)
	}
	return false
}

// Check returns an error if the person named in r cannot have performed the action that the record
// `act` describes.
func (r *Acted) Check(act Record) error {
	role := seal.Role(r.Role)
	if role == seal.RoleEnroller {
		if token, ok := act.(*TokenCreated); !ok || token.Role != device.Role {
			return errors.New("an enroller can only create device tokens")
		}
	} else if role != seal.RoleOperator && role != seal.RoleOfficer {
		return fmt.Errorf("the person's role is %.32q; expected operator or officer", r.Role)
	}
	if err := seal.CheckName(role, r.Name); err != nil {
		return err
	}
	named := r.Name
	switch x := act.(type) {
	case *Acted, *Dated:
		return errors.New("an attribution record names a person, but the next record is not an action " +
			"by that person")
	case *Decision:
		named = x.Officer
		if role != seal.RoleOfficer || seal.KeyFingerprint(x.Key) != r.Key {
			return errors.New("the decision is attributed to someone other than the officer who signed it")
		}
	case *Order:
		named = x.By
	case *JobUpdated:
		named = x.Terms.By
	case *RolledOut:
		named = x.By
	}
	if named != r.Name {
		return fmt.Errorf("the record names %.64q, but the action is attributed to %s", named, r.Name)
	}
	return nil
}

func (h *history) attribute(r *Acted) error {
	switch {
	case r.TimeMS <= 0 || r.TimeMS/dayMS != h.day:
		return fmt.Errorf("the time of the action by %s does not fall on the log's current date", r.Name)
	case h.revokedCerts[hex.EncodeToString(r.Certificate[:])]:
		return fmt.Errorf("%s used a revoked certificate", r.Name)
	}
	h.attributed = true
	h.recordCertificate(r.Key, r.Certificate)
	return nil
}

// checkPerson checks that record r is correctly attributed to a person. If the previous record
// names a person (an `Acted` record), that person must be allowed to perform the action in r.
// Otherwise, r must be a record that needs no attribution.
func (h *history) checkPerson(r Record) error {
	if a, ok := h.previous.(*Acted); ok {
		if err := a.Check(r); err != nil {
			return fmt.Errorf("%v: %w", r.Kind(), err)
		}
	} else if h.attributed && IsAct(h.previous, r) {
		return fmt.Errorf("%v: the action is not preceded by a record of who performed it and when",
			r.Kind())
	}
	return nil
}

// Holder is a log record that names the person whose certificate was revoked. It is written after
// the PersonRevoked record, but only if the operator supplied the certificate when revoking it.
type Holder struct {
	Name, Role  string
	Certificate []byte // the revoked certificate, DER-encoded
}

func (r *Holder) visit(v visitor) {
	v.str(&r.Name)
	v.str(&r.Role)
	v.bytes(&r.Certificate)
}

// Kind returns kindHolder.
func (*Holder) Kind() Kind { return kindHolder }

// Identity verifies the certificate against root and returns the identity in it. It accepts a
// certificate that has expired since it was issued.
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
		return fmt.Errorf("the certificate of %s does not match a revocation in the preceding record",
			r.Name)
	}
	id, err := r.Identity(h.root)
	if err != nil || id.Name != r.Name || string(id.Role) != r.Role {
		return fmt.Errorf("the revoked certificate was not issued by the root to %s %s", r.Role, r.Name)
	}
	h.recordCertificate(seal.KeyFingerprint(id.Key), revoked.Fingerprint)
	return nil
}

func (h *history) recordCertificate(key, certificate [32]byte) {
	if print := hex.EncodeToString(certificate[:]); !slices.Contains(h.certified[key], print) {
		h.certified[key] = append(h.certified[key], print)
	}
}

// keyRevoked reports whether all certificates that the log records for a person's key are revoked.
// It returns false if the log records no certificate for the key.
func (h *history) keyRevoked(key [32]byte) bool {
	known := h.certified[key]
	return len(known) > 0 &&
		!slices.ContainsFunc(known, func(print string) bool { return !h.revokedCerts[print] })
}
