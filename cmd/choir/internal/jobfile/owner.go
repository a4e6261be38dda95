package jobfile

import (
	"fmt"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/job"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/usererr"
)

// A new private job protects all rows of a customer together, unless its file sets privacy.user. A
// stored job keeps its privacy unit, because the nodes' ledgers count in that unit.

const userKey = "privacy.user"

// impliedUser returns the owner column that a new job must protect because its file names no privacy
// unit, or nil. An experiment keeps the unit that it was simulated with.
func (s *Submission) impliedUser() *schemas.Column {
	if s.file.Privacy.Protect != mechanism.Example || s.schema == nil || s.experiment ||
		slices.Contains(s.Keys, userKey) {
		return nil
	}
	var owner *schemas.Column
	for i, c := range s.schema.Columns {
		hasHistory := slices.ContainsFunc(s.schema.Columns,
			func(other schemas.Column) bool { return other.By == c.Name })
		if c.Owner && (owner == nil || hasHistory) {
			owner = &s.schema.Columns[i]
		}
	}
	return owner
}

// defaultUser sets privacy.user to the owner column. It leaves an owner that may be empty to
// CheckUser, because the file may belong to a stored job that protects rows.
func (s *Submission) defaultUser() {
	if owner := s.impliedUser(); owner != nil && owner.Required {
		s.file.Privacy.User = owner.Name
	}
}

// CheckUser refuses a new job that would protect only rows although its file does not say so.
func (s *Submission) CheckUser() error {
	owner := s.impliedUser()
	if owner == nil || owner.Required {
		return nil
	}
	return usererr.WithHint(fmt.Errorf("%s: a private job protects all rows of one %s together, but "+
		"that column may be empty", s.path, owner.Name),
		`add required: true to the column in the schema, or protect only single rows by adding `+
			`user: "" under privacy; a node whose private policy has no user accepts only the latter`)
}

// keepUser makes a file that omits privacy.user keep the privacy unit of the stored job. It returns
// that key if a new job would get another unit.
func (s *Submission) keepUser(stored job.Description) (kept []string) {
	owner := s.impliedUser()
	if owner == nil || !stored.Privacy.Protects() {
		return nil
	}
	s.file.Privacy.User = stored.Privacy.User
	if stored.Privacy.User == owner.Name {
		return nil
	}
	return []string{userKey}
}
