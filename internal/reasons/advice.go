package reasons

import (
	"cmp"
	"encoding/json"
	"strings"

	"choir.example/internal/present/advice"
)

// advised is the code of a Reason made by Advise.
const advised Code = "ADVISED"

// Advise returns a cause followed by a fix, whose parts are as for [advice.New]. The result is for
// a status, and must not be stored.
func Advise(cause string, fix ...any) *Reason {
	text := advice.New(fix...)
	encoded, _ := json.Marshal(text) // marshalling strings cannot fail
	return &Reason{Code: advised, Text: cause + text.String(),
		Args: []*Reason{Plain(cause), Plain(string(encoded))}}
}

// Advice returns the reason for display, with the commands that it offers.
func (r *Reason) Advice() advice.Text { return r.display(true) }

// Cause returns the reason for display without its commands, for a view that has its own advice.
func (r *Reason) Cause() string { return r.display(false).String() }

func (r *Reason) display(withFix bool) (t advice.Text) {
	if r == nil {
		return nil
	}
	cause, fix := r.splitAdvised()
	if r.renderable() {
		fix = r.offer()
		for i, prose := range strings.Split(r.format(cmp.Or(texts[r.Code], frozen[r.Code])), "%s") {
			if i > 0 {
				t = append(t, r.Args[i-1].display(withFix)...)
			}
			t = append(t, advice.New(prose)...)
		}
	} else {
		t = advice.New(cause)
	}
	if withFix {
		return append(t, fix...)
	}
	return t
}

// splitAdvised returns the arguments of Advise, or else the reason's text. It ignores arguments
// that differ from the text, because limits on a received reason may apply only to its text.
func (r *Reason) splitAdvised() (cause string, fix advice.Text) {
	if r.Code == advised && len(r.Args) == 2 &&
		json.Unmarshal([]byte(r.Args[1].String()), &fix) == nil &&
		r.Args[0].String()+fix.String() == r.Text {
		return r.Args[0].String(), fix
	}
	return r.Text, nil
}

// offer returns the advice that follows the text of a renderable reason.
func (r *Reason) offer() advice.Text {
	status := advice.Choir("node status")
	switch r.Code {
	case TaskFailed, BadPeersFile, OtherCode, ReleaseOtherCode:
		return advice.New("; run ", status, " on the node for details")
	case TrainerFailed:
		return advice.New(", or run ", status, " on the node")
	case TrainerFailedShared:
		// The coordinators may never have received the output, or may already have discarded it.
		return advice.New(", or run ", advice.Choir("job show JOB"),
			" as an operator (it shows the trainer's last output if a coordinator received it)")
	case AwaitsApproval:
		return advice.New(": ", advice.Choir("job approve JOB", r.Args[1]))
	case NeedsStatistics:
		return advice.New("; request them with ",
			advice.Choir("job update JOB FILE --renew-statistics", r.Args[0]))
	case FixUpdate:
		return advice.New(" with ", advice.Choir("job update JOB FILE"))
	case FixRetrain:
		return advice.New(" with ", advice.Choir("job update JOB FILE", r.Args[0]))
	case FixMoreRounds:
		return advice.New(" with ", advice.Choir("job continue JOB --rounds N", r.Args[0]))
	case FixWholeSets:
		return advice.New(" and see ", advice.Choir("job regroup JOB", r.Args[1]))
	case FixRelease:
		return advice.New(", run ", advice.Choir("model release MODEL --version N", r.Args[1], r.Args[0]))
	case FixAwaitNodes:
		return advice.New(", or at once by ", advice.Choir("cluster revoke NAME"))
	}
	return nil
}

// Instructs reports whether a code makes a page offer a command that changes the federation. Only
// coordinators give such reasons, so a node's report must not carry one.
func (c Code) Instructs() bool {
	switch c {
	case advised, RecallLost, AwaitsApproval, NeedsStatistics, FixUpdate, FixRetrain, FixMoreRounds,
		FixWholeSets, FixAwaitNodes, FixRelease:
		return true
	}
	return false
}
