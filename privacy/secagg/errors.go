package secagg

import (
	"errors"
	"fmt"
)

var (
	// ErrDemand means that a group does not meet the terms of the job or of the node's owner.
	ErrDemand = errors.New("the group is too weak")
	// ErrTooFew means that fewer nodes than the threshold took part in a step.
	ErrTooFew = errors.New("fewer nodes than the threshold")
	// ErrBadSum means that a group's sum cannot be recovered, whoever else answers.
	ErrBadSum = errors.New("the group's sum is wrong")
	// ErrWrapped means that a sum with a Modular section failed its check. Most likely it outgrew
	// its ring, which is nobody's fault. A wrong mask looks the same.
	ErrWrapped = errors.New("the sum outgrew its ring")

	errStep = errors.New("the node is not at this step")
)

// FaultKind says what a member did wrong.
type FaultKind uint8

// Kinds of faults.
const (
	// BadBox: the member's box did not open, or its shares missed their hashes. Only the recipient
	// can tell, so others cannot know which of the two is broken.
	BadBox FaultKind = iota + 1
	// WrongShare: the member answered with a share that it was not dealt.
	WrongShare
	// WrongDealer: the shares that the member dealt do not give the seed that it announced.
	WrongDealer
)

func (k FaultKind) String() string {
	switch k {
	case BadBox:
		return "sent a box that does not open or does not fit its hashes"
	case WrongShare:
		return "answered with a wrong share"
	case WrongDealer:
		return "dealt shares of another seed than it announced"
	}
	return fmt.Sprintf("fault %d", uint8(k))
}

// Fault names a member of a group that broke the protocol.
type Fault struct {
	Kind   FaultKind
	Member int // index in Group.Members
}

func (f *Fault) Error() string { return fmt.Sprintf("member %d %v", f.Member, f.Kind) }
