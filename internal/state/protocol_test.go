package state

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/protocol"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// fieldsOf lists the fields of a message and of all messages inside it.
func fieldsOf(m protoreflect.MessageDescriptor, seen map[protoreflect.FullName]bool) {
	for i := range m.Fields().Len() {
		f := m.Fields().Get(i)
		if seen[f.FullName()] {
			continue
		}
		seen[f.FullName()] = true
		if f.Message() != nil {
			fieldsOf(f.Message(), seen)
		}
	}
}

// testdata/v1-fields.list lists the command fields of protocol V1. An older coordinator stops when
// it encounters any other field, so each newer field must be withheld until all coordinators
// support the protocol that introduced it.
func TestNewFieldsHaveAVersion(t *testing.T) {
	b, err := os.ReadFile("testdata/v1-fields.list")
	if err != nil {
		t.Fatal(err)
	}
	first := strings.Fields(string(b))
	fields := map[protoreflect.FullName]bool{}
	fieldsOf((&choirv1.Command{}).ProtoReflect().Descriptor(), fields)
	adopting := (&choirv1.AdoptProtocol{}).ProtoReflect().Descriptor().FullName()
	for name := range fields {
		if slices.Contains(first, string(name)) || name.Parent() == adopting ||
			name == "choir.v1.Command.adopt_protocol" {
			continue
		}
		if v := fieldFeatures[name].Version(); v <= protocol.V1 || v > protocol.Current {
			t.Errorf("%s is new: list it in fieldFeatures", name)
		}
	}
	for name := range fieldFeatures {
		if !fields[name] || slices.Contains(first, string(name)) {
			t.Errorf("%s is in fieldFeatures, and is no new field of a command", name)
		}
	}
}

func TestNeedsLooksInsideMessagesAndLists(t *testing.T) {
	spec := &choirv1.JobSpec{Where: []*choirv1.LabelMatch{{Label: "region"}}}
	c := &choirv1.Command{Body: &choirv1.Command_SubmitJob{SubmitJob: &choirv1.SubmitJob{Spec: spec}}}
	if n := Needs(c); n != protocol.V1 {
		t.Errorf("a job as before needs protocol %d", n)
	}
	spec.Protocol = 1
	if n := Needs(c); n != protocol.V2 {
		t.Errorf("a job with a new field needs protocol %d", n)
	}
}

// An unknown field from a newer version stops this version, wherever the field appears. Skipping it
// would produce a different state from the same log.
func TestWhatANewerVersionWroteIsRefused(t *testing.T) {
	schema := `{"name":"shop","columns":[{"name":"age","kind":"numeric","max":100%s},{"name":"buys","kind":"boolean"}],"label":"buys","unit":"visit"}`
	job := func(s *choirv1.JobSpec) *choirv1.Command {
		return &choirv1.Command{Body: &choirv1.Command_SubmitJob{SubmitJob: &choirv1.SubmitJob{Spec: s}}}
	}
	for name, tt := range map[string]struct {
		command *choirv1.Command
		newer   bool
	}{
		"protocol":          {&choirv1.Command{Body: &choirv1.Command_AdoptProtocol{AdoptProtocol: &choirv1.AdoptProtocol{Version: protocol.Current + 1}}}, true},
		"protocol of a job": {job(&choirv1.JobSpec{Protocol: protocol.Current + 1}), true},
		"schema, new key": {job(&choirv1.JobSpec{Schema: fmt.Appendf(nil, schema,
			`,"currency":"EUR"`)}), true},
		"schema":             {job(&choirv1.JobSpec{Schema: fmt.Appendf(nil, schema, "")}), false},
		"algorithm, new key": {job(&choirv1.JobSpec{Algorithm: []byte(`{"local":{"epochs":2,"patience":3}}`)}), true},
		"algorithm":          {job(&choirv1.JobSpec{Algorithm: []byte(`{"local":{"epochs":2}}`)}), false},
		"no JSON":            {job(&choirv1.JobSpec{Algorithm: []byte(`{"local":`)}), false},
	} {
		t.Run(name, func(t *testing.T) {
			b, err := Encode(tt.command)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := DecodeCommand(b); errors.Is(err, ErrNewer) != tt.newer {
				t.Errorf("got %v, want a newer version's: %v", err, tt.newer)
			}
		})
	}
}

func TestSnapshotOfANewerVersionIsRefused(t *testing.T) {
	snapshot := func(body string) []byte { return append(encodeHeader([]byte(body)), body...) }
	b, err := New().Encode()
	if err != nil {
		t.Fatal(err)
	}
	_, body, _ := strings.Cut(string(b), "\n")
	for name, tt := range map[string]struct {
		snapshot []byte
		newer    bool
	}{
		"as written":    {b, false},
		"another field": {snapshot(strings.Replace(body, `{`, `{"Treaty":1,`, 1)), true},
		"another protocol": {snapshot(strings.Replace(body, `{`,
			fmt.Sprintf(`{"Protocol":%d,`, protocol.Current+1), 1)), true},
		"another format": {[]byte(strings.Replace(string(b), "choir state 1", "choir state 2", 1)),
			true},
		"damaged":           {[]byte(strings.Replace(string(b), `{`, `[`, 1)), false},
		"not what a log is": {snapshot(`{"Nodes":3}`), false},
	} {
		t.Run(name, func(t *testing.T) {
			if _, err := Decode(tt.snapshot); errors.Is(err, ErrNewer) != tt.newer {
				t.Errorf("got %v, want a newer version's: %v", err, tt.newer)
			}
		})
	}
}

func TestNewKeysOfTimeColumnsNeedNewNodes(t *testing.T) {
	for column, want := range map[string]uint32{
		`{"name":"counter","kind":"time"}`:              protocol.Oldest,
		`{"name":"at","kind":"time","counter":true}`:    protocol.TimeColumns.Version(),
		`{"name":"s","cancelled":true,"noneOf":["a"]}`:  protocol.CancelledLines.Version(),
		`{"name":"at","kind":"time","timeOfDay":["t"]}`: protocol.TimeColumns.Version(),
	} {
		if got := SchemaNeeds([]byte(`{"columns":[` + column + `]}`)); got != want {
			t.Errorf("%s needs version %d, want %d", column, got, want)
		}
	}
}
