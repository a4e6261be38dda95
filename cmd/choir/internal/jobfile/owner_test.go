package jobfile

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"choir.example/internal/job/jobspec"
)

// ownedJob returns the path of a job file whose table has the owner column customer.
func ownedJob(t *testing.T, privacy, required string) string {
	t.Helper()
	path := jobFile(t, "privacy: {"+privacy+"}")
	schema := "name: toy\nunit: row\nlabel: y\ncolumns:\n" +
		"  - {name: customer, kind: id, min: 1, max: 99, owner: true, required: " + required + "}\n" +
		"  - {name: x, kind: numeric, min: 0, max: 1}\n  - {name: y, kind: boolean}\n"
	if err := os.WriteFile(filepath.Join(filepath.Dir(path), "toy.yaml"), []byte(schema), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func readOwned(t *testing.T, privacy, required string) *Submission {
	t.Helper()
	s, err := Read(ownedJob(t, privacy, required), Overrides{}, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

const (
	privateJob = "protect: example, epsilon: 3"
	privateRow = privateJob + `, user: ""`
)

func TestAPrivateJobProtectsTheOwner(t *testing.T) {
	for _, c := range []struct {
		privacy, required, user string
		refused                 bool
	}{
		{privateJob, "true", "customer", false},
		{privateRow, "true", "", false},
		{"updates: masked", "true", "", false},
		{privateJob, "false", "", true},
		{privateRow, "false", "", false},
	} {
		s := readOwned(t, c.privacy, c.required)
		settings, err := jobspec.Settings(s.Spec)
		if err != nil {
			t.Fatal(err)
		}
		if err := s.CheckUser(); settings.Privacy.User != c.user || (err != nil) != c.refused {
			t.Errorf("%+v: user %q, %v", c, settings.Privacy.User, err)
		}
	}
}

func TestAStoredJobKeepsItsPrivacyUnit(t *testing.T) {
	for _, c := range []struct {
		stored, required string
		named            bool
	}{{privateRow, "true", true}, {privateRow, "false", true}, {privateJob, "true", false}} {
		present := statusOf(readOwned(t, c.stored, c.required))
		present.Keys = nil // the stored job's file did not set the key
		for range 2 {
			got, note := updated(t, present, ownedJob(t, privateJob, c.required), current)
			if !proto.Equal(statusOf(got).Spec, present.Spec) || strings.Contains(note, userKey) != c.named {
				t.Errorf("%+v: %s differ; %s", c, changedKeys(t, present.Spec, got.Spec), note)
			}
			present = statusOf(got)
		}
	}
}
