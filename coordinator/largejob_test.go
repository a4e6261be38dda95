package coordinator

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/blob"
	"choir.example/internal/protocol"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// A job's schema is stored in a blob only if the job does not fit in a log entry. That blob stays
// live even after the job ends, so it is kept, repaired and backed up.
func TestLargeSchemaIsALiveBlob(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		m := f.member("c1")
		for name, size := range map[string]int{"small": 63 << 10, "large": 64 << 10} {
			spec := testJob(t, 1)
			schema, err := schemas.ParseSchema(spec.Schema)
			if err != nil {
				t.Fatal(err)
			}
			schema.Ignore = []string{strings.Repeat("x", size-len(spec.Schema))}
			spec.Name, spec.Schema = name, schema.Encode()
			f.submit(spec)
			s, ended := state.New(), *m.replica.State().Jobs[name]
			ended.State, s.Jobs[name] = state.JobFinished, &ended
			id, logged := state.Digest(blob.ID(spec.Schema)), ended.MustSpec()
			got := []bool{m.blobs.Has(id), slices.Contains(liveBlobs(s), id), isPublicBlob(s, id),
				!bytes.Equal(logged.Schema, spec.Schema)}
			if slices.Contains(got, name == "small") {
				t.Errorf("%s: stored, live, public, outlined: %v", name, got)
			}
			logged.Name = "again"
			if name == "large" {
				_, err := m.submit(t.Context(), &choirv1.SubmitJobRequest{Spec: logged},
					func() error { return nil })
				if err == nil || !strings.Contains(err.Error(), "expected the schema itself") {
					t.Errorf("an outline was submitted: %v", err)
				}
			}
		}
	})
}

// A job file states the floor, which moves with the releases of choir.
func TestRepeatingAJobFromBelowTheFloorIsNoUpdate(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		for name, padding := range map[string]int{"small": 2, "large": 64 << 10} {
			spec := testJob(t, 1)
			schema, err := schemas.ParseSchema(spec.Schema)
			if err != nil {
				t.Fatal(err)
			}
			schema.Ignore = []string{strings.Repeat("x", padding)}
			spec.Name, spec.Model, spec.Schema = name, name, schema.Encode()
			spec.EveryMs, spec.EveryRounds = 24*3600e3, 1
			spec.Protocol = protocol.Floor - 1
			f.submit(spec)
			stored := f.member("c1").replica.State().Jobs[name].MustSpec()
			if stored.Protocol != spec.Protocol {
				t.Fatalf("%s: stored with protocol %d, want %d", name, stored.Protocol, spec.Protocol)
			}
			spec.Protocol = protocol.Floor
			reply, err := f.operators().SubmitJob(f.ctx(), &choirv1.SubmitJobRequest{Update: spec})
			if err != nil || !reply.Update.Repeated {
				t.Errorf("%s: got %v, %v", name, reply, err)
			}
		}
	})
}
