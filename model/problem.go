package model

import (
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/family"
)

// Problem returns the kind of problem that the model solves. It is that of the schema, except that
// the model's family decides whether it uses a log: a sequence model reads a purchase log as records.
// The result's type is internal to choir and may change.
func (m *Model) Problem() schemas.Problem {
	problem := m.Schema.Problem()
	switch usesLog := family.Part(m.Network.Family()).UsesLog; {
	case usesLog == problem.UsesLog():
		return problem
	case usesLog: // a job can set recommend: baskets without the schema's baskets: true
		return schemas.Baskets
	}
	return schemas.Records
}
