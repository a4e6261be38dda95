package secagg

import (
	"errors"
	"fmt"
)

var (
	// ErrDemand is returned if a group does not meet the privacy requirements (Terms) of the job or
	// of the node owner.
	ErrDemand = errors.New("the group does not meet the secure aggregation requirements")
	// ErrTooFew is returned if fewer nodes than the threshold participated in a step.
	ErrTooFew = errors.New("fewer nodes than the threshold")
	// ErrBadSum is returned if a group's sum cannot be unmasked correctly, and secret shares from
	// more members would not help.
	ErrBadSum = errors.New("the group's sum is invalid")
	// ErrWrapped is returned instead of ErrBadSum if a sum fails its checksum and may have
	// overflowed. A sum can overflow if a Section allows inputs that exceed its bit width (see
	// Section.Modular). Overflow is then the most likely cause of the failure, and is no node's
	// fault. However, a wrong mask would fail the checksum in the same way.
	ErrWrapped = errors.New("the masked sum overflowed")

	errStep = errors.New("the secure aggregation step was requested out of order")
)

// FaultKind identifies how a member violated the protocol.
type FaultKind uint8

// The kinds of protocol violation.
const (
	// BadBox means that the member's encrypted shares failed to decrypt or did not match their
	// hashes. Only the recipient can check this, so other parties cannot tell whether the sender or
	// the recipient is faulty.
	BadBox FaultKind = iota + 1
	// WrongShare means that, during unmasking, the member revealed a secret share that differs from
	// the share it had received.
	WrongShare
	// WrongDealer means that the member distributed invalid secret shares. They do not reconstruct
	// the seed that the member committed to when it announced its keys.
	WrongDealer
)

func (k FaultKind) String() string {
	switch k {
	case BadBox:
		return "sent encrypted shares that fail to decrypt or do not match their hashes"
	case WrongShare:
		return "revealed a wrong share"
	case WrongDealer:
		return "sent shares that do not match the seed it announced"
	}
	return fmt.Sprintf("fault %d", uint8(k))
}

// Fault is an error that identifies a group member that violated the protocol.
type Fault struct {
	Kind   FaultKind
	Member int // index in Group.Members
}

func (f *Fault) Error() string { return fmt.Sprintf("member %d %v", f.Member, f.Kind) }
