package consolepages

import (
	"strings"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/state"
	"choir.example/model"
	"choir.example/privacy/audit"

	"google.golang.org/protobuf/proto"
)

func TestJobPageLeadsWithKeyFacts(t *testing.T) {
	for setting, tile := range map[string]string{`"labelDelay":"14d"`: "Label delay</dt><dd>14d",
		`"history":{"by":["node"],"horizon":"7d","step":"1d"}`: "Horizon</dt><dd>7d"} {
		s := site(t)
		j := s.state.Jobs["purchase"]
		spec := j.MustSpec()
		spec.Schema = []byte(`{"name":"t","unit":"row","label":"units",
			"columns":[{"name":"at","kind":"time"},
			{"name":"x","kind":"boolean"},{"name":"units","kind":"numeric","min":0,"max":9}],` +
			setting + `}`)
		if _, err := schemas.ParseSchema(spec.Schema); err != nil {
			t.Fatal(err)
		}
		j.Spec, _ = proto.Marshal(spec)
		j.Rounds, j.Wakes = nil, 2*60*60*1000
		body := page(t, s, "/jobs/purchase")
		want(t, body, tile, "Label</dt><dd>units", "Protection</dt><dd>unmasked", "<dd>02:00 UTC")
		never(t, body, "next run at")
	}
}

func TestAHaltedJobOffersNoCommandToResume(t *testing.T) {
	s := site(t)
	j := s.state.Jobs["purchase"]
	j.State = state.JobPaused
	want(t, page(t, s, "/jobs/purchase"), "choir job resume purchase")
	j.Halted = "halted by olga"
	for _, target := range []string{"/jobs", "/jobs/purchase"} {
		want(t, page(t, s, target), j.Halted)
		never(t, page(t, s, target), "job resume")
	}
}

func TestJobPagesShowARollback(t *testing.T) {
	s := site(t)
	first := s.state.Releases["shop"][0]
	second, again := first, first
	second.Version = 2
	again.Version, again.From = 3, 1
	s.state.Releases["shop"] = []state.Release{first, second, again}
	s.state.Jobs["purchase"].Release = 2
	want(t, page(t, s, "/jobs/purchase"), `"/releases/shop/3"`, "rollback to release 1", "AUC 0.912")
	want(t, page(t, s, "/jobs"), ">shop 3<", "rollback to release 1")

	s.state.Jobs["purchase"].Release = 1 // the rollback replaced another job's release
	never(t, page(t, s, "/jobs/purchase"), "/releases/shop/3")
}

func TestAnUnapprovedUpdateStandsApartFromTheApproval(t *testing.T) {
	s := site(t)
	s.state.Policy.Required = true
	s.state.Log = logOf(&audit.JobSubmitted{Job: "purchase"},
		&audit.JobTerms{Job: "purchase", Purpose: "returns"},
		&audit.JobUpdated{Terms: audit.JobTerms{Job: "purchase", Purpose: "advertising"}})
	j := s.state.Jobs["purchase"]
	j.Approved = "olga"
	j.Update = &state.Update{Spec: j.Spec, Beyond: true}
	update, terms, _ := strings.Cut(page(t, s, "/jobs/purchase"), "<summary>Job terms")
	want(t, update, "The update waits for an officer", "advertising", "choir job approve purchase")
	want(t, terms, "returns", "olga", "update not approved")
	never(t, terms, "advertising")
	want(t, page(t, s, "/officer"), "update not approved")
}

func TestTreesHaveNoEpochs(t *testing.T) {
	s := site(t)
	j := s.state.Jobs["purchase"]
	want(t, page(t, s, "/jobs/purchase"), "mlp 32 16", "2 epochs, batch size 32")
	spec := j.MustSpec()
	spec.Algorithm, _ = jobspec.Encode(&fedavg.Settings{Architecture: model.Architecture{
		Name: "trees", Trees: 400, Depth: 6}})
	j.Spec, _ = proto.Marshal(spec)
	body := page(t, s, "/jobs/purchase")
	want(t, body, "maximum number: 400, depth: 6, learning rate: default")
	never(t, body, "epoch", "batch size", "Clip norm")
}

func TestAReleaseDoesNotLinkToADeletedJob(t *testing.T) {
	s := site(t)
	for _, target := range []string{"/releases", "/releases/shop/1"} {
		want(t, page(t, s, target), `href="/jobs/purchase"`)
	}
	delete(s.state.Jobs, "purchase")
	for _, target := range []string{"/releases", "/releases/shop/1", "/officer"} {
		want(t, page(t, s, target), "purchase", "deleted")
		never(t, page(t, s, target), `href="/jobs/purchase"`)
	}
}
