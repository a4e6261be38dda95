package protect

import (
	"fmt"
	"strings"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
)

func TestPrivateJobsOnInheritedAndDelayedRows(t *testing.T) {
	for _, c := range []struct {
		inherit bool
		user    string
		window  int
		want    string
	}{
		{true, "", 0, "set user"}, {true, "who", 60, "remove window"}, {true, "who", 0, "<nil>"},
		{false, "", 30, "set a longer window"}, {false, "", 31, "<nil>"},
	} {
		s := &schemas.Schema{LabelDelay: "30d", Columns: []schemas.Column{
			{Name: "who", Owner: true, Required: true}, {Name: "total", Inherit: c.inherit}}}
		err := CheckSchema(fedavg.Privacy{Protect: fedavg.ProtectExample, User: c.user,
			Window: c.window}, s)
		if !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

// A drafted owner column is optional. The error names the one setting that it lacks.
func TestAnOptionalUserColumnIsRefused(t *testing.T) {
	s := &schemas.Schema{Columns: []schemas.Column{{Name: "who", Owner: true}}}
	err := CheckSchema(fedavg.Privacy{Protect: fedavg.ProtectExample, User: "who"}, s)
	if !strings.Contains(fmt.Sprint(err), "add required: true to the column") {
		t.Error(err)
	}
}

func TestPrivateJobsOnHistory(t *testing.T) {
	for _, c := range []struct {
		by, user string
		window   int
		want     string
	}{
		{"who", "who", 0, "<nil>"}, {"who", "", 0, "set user"}, {"who", "who", 9, "remove window"},
		{"node", "who", 0, "by: [who]"}, {"who till", "who", 0, "by: [who]"},
	} {
		s := &schemas.Schema{History: &schemas.History{By: strings.Fields(c.by)},
			Columns: []schemas.Column{{Name: "who", Owner: true, Required: true}}}
		err := CheckSchema(fedavg.Privacy{Protect: fedavg.ProtectExample, User: c.user,
			Window: c.window}, s)
		if !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
