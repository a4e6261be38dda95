package upcmd

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strings"

	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/internal/config/setting"
	"choir.example/internal/config/yamlfile"
	"choir.example/internal/data/dialects"
	"choir.example/internal/data/schemas"
	"choir.example/internal/usererr"
)

// invitation is the JSON file that choir invite writes and choir join reads.
type invitation struct {
	Name  string `json:"name"` // name of the invited node
	Token string `json:"token"`
	// The first job's keys are at the top level.
	invitedJob
	MoreJobs []invitedJob `json:"more_jobs,omitempty"`
}

// invitedJob is one of the jobs for which a node is invited.
type invitedJob struct {
	Job     string           `json:"job"`
	Model   string           `json:"model"`
	Schema  string           `json:"schema"` // contents of the table's schema file
	Dialect dialects.Dialect `json:"spelling"`
	Terms   *terms           `json:"terms,omitempty"` // nil in invitations from earlier versions

	// Stored invitations up to version 6 have these keys of the schema outside Schema.
	LogPredictions bool     `json:"log_predictions,omitempty"`
	ReplaceGroups  bool     `json:"replace_groups,omitempty"`
	NoneOf         []string `json:"none_of,omitempty"`
}

func (inv invitation) jobs() []invitedJob {
	return append([]invitedJob{inv.invitedJob}, inv.MoreJobs...)
}

// table parses the job's schema.
func (j invitedJob) table() (*schemas.Schema, error) {
	s := &schemas.Schema{}
	if err := yamlfile.Decode("the invitation's schema", []byte(j.Schema), s); err != nil {
		return nil, err
	}
	s.LogPredictions = s.LogPredictions || j.LogPredictions
	s.ReplaceGroups = s.ReplaceGroups || j.ReplaceGroups
	if k := schemas.ColumnIndex(s, s.Label); k >= 0 && j.NoneOf != nil {
		s.Columns[k].NoneOf = j.NoneOf
	}
	s.Complete()
	return s, s.Validate()
}

// setTable stores the job's schema without its comments, which may quote values from rows.
func (j *invitedJob) setTable(table schemas.Schema, devices bool) error {
	table.LogPredictions = schemas.LogsPredictions(&table) && !devices
	table.NoCustomers = false
	table.ReplaceGroups = false // has no effect
	text, err := rowsfile.SchemaText(&table)
	j.Schema = string(text)
	return err
}

// prepareSchema makes j.Schema the file that the node applies. It adds the separate keys, and
// removes noCustomers, which only a table's owner may declare.
func (j *invitedJob) prepareSchema() error {
	table, err := j.table()
	hasSeparateKeys := j.LogPredictions || j.ReplaceGroups || j.NoneOf != nil
	if err != nil || !table.NoCustomers && !hasSeparateKeys {
		return err
	}
	table.NoCustomers = false
	text, err := rowsfile.SchemaText(table)
	j.Schema = string(text)
	return err
}

// maxInvitationBytes is the maximum size of an invitation file. It is large because a schema may
// list many IDs.
const maxInvitationBytes = 16 << 20

func readInvitation(path string) (inv invitation, err error) {
	file, err := os.Open(path)
	if err != nil {
		return inv, usererr.FileError("invitation", err)
	}
	defer file.Close()
	err = json.NewDecoder(io.LimitReader(file, maxInvitationBytes)).Decode(&inv)
	// Validate the names, because they end up in paths, in a systemd unit, and in commands that
	// users paste.
	err = cmp.Or(err, setting.CheckName(inv.Name))
	for _, j := range inv.jobs() {
		err = cmp.Or(err, setting.CheckName(j.Job), setting.CheckName(j.Model), j.Terms.check())
	}
	if err != nil || !strings.HasPrefix(inv.Token, "choir-token-") || inv.Schema == "" {
		return inv, usererr.WithHint(fmt.Errorf("%s is not an invitation, or is damaged", path),
			"create an invitation with choir invite; to join with a plain token, use choir node --join-file")
	}
	return inv, nil
}
