package auditreport

import (
	"choir.example/internal/present/oversight"
	"choir.example/privacy/audit"
)

// actState tracks each job's terms and the acts (actions by people) while the builder reads the
// log.
type actState struct {
	terms         oversight.Jobs
	remainingActs []oversight.Act // acts after the current record
	act           oversight.Act   // the act that the current record belongs to; zero if there is none
	// rollback is true if the last record read was a rollback. The release record that follows a
	// rollback belongs to the same act.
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
