package auditreport

import (
	"choir.example/internal/present/oversight"
	"choir.example/privacy/audit"
)

// actState tracks who did what while the report builder reads the audit log. It also tracks each
// job's current terms. An "act" is an action by a person, such as submitting a job.
type actState struct {
	terms oversight.Jobs
	// remainingActs holds the actions by people that come later in the log than the current record.
	remainingActs []oversight.Act
	// act is the person's action that produced the current record. It is zero if the record did not
	// result from one.
	act oversight.Act
	// rollback is true if the last record read was a rollback. The next record is then the release
	// that the rollback created, so the same person is responsible for both.
	rollback bool
}

func (r *builder) initActs(records []audit.Record) {
	r.actState = actState{terms: oversight.Jobs{}, remainingActs: oversight.Acts(records)}
	r.Acts, r.Revoked = []oversight.Act{}, []Event{}
}

func (r *builder) readActs(record audit.Record) {
	r.terms.Read(record)
	if _, submitted := record.(*audit.JobTerms); !submitted && !r.rollback {
		r.act = oversight.Act{}
	}
	rolled, ok := record.(*audit.RolledOut)
	r.rollback = ok && rolled.From > 0
	if len(r.remainingActs) == 0 || r.remainingActs[0].Record != r.index {
		return
	}
	r.act, r.remainingActs = r.remainingActs[0], r.remainingActs[1:]
	if r.act.Within(r.From, r.To) {
		r.Acts = append(r.Acts, r.act)
	}
	if _, ok := record.(*audit.PersonRevoked); ok {
		r.add(&r.Revoked, "%s", r.act.Text)
	}
}

func untilSuffix(l audit.Limits) string {
	if l.Until == 0 {
		return ""
	}
	return " until " + l.LastDay()
}
