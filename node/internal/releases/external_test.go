//go:build unix

package releases

import (
	"strings"
	"testing"

	outside "choir.example/internal/job/trainer"
	"choir.example/internal/testutil/python"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/training"
	"choir.example/node/internal/transport"
)

func TestAReleaseNeedsAnAnswerOfItsOwnTrainer(t *testing.T) {
	tier.Programs.Require(t)
	t.Parallel()
	const script = `
import choir
choir.predictor(lambda model, x: [0 for _ in x])
choir.serve({"w": [1]})`
	right, start := python.Trainer(t, t.TempDir(), "json", script)
	wrong, _ := python.Trainer(t, t.TempDir(), "json", strings.Replace(script, `"w"`, `"v"`, 1))
	dir := t.TempDir()
	n := newTestFederation(t, "test").follower(fedtest.NewPublisher(), dir, "c1")
	n.Trainer.Programs = fedtest.Must(training.OpenPrograms(outside.Config{Command: wrong,
		Models: map[string]outside.Config{"toy": {Command: right}}}, dir))
	for name, runs := range map[string]bool{"toy": true, "other": false} {
		m := nodetest.Model(t, name, 1)
		e, err := model.Architecture{Model: start}.ReadExternal(model.Head{}, m.Schema.Input(), 1,
			m.Schema)
		if err != nil {
			t.Fatal(err)
		}
		m.Network, m.Params, m.External = e.Network, e.Params, e.External
		body, _ := nodetest.Encode(t, m)
		err = n.install(t.Context(), candidate{ReleaseRef: fedtest.Ref(name, 1), body: body,
			variant: "float32"})
		if (err == nil) != runs || transport.IsPermanent(err) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if used := n.Server.InUse(); len(used) != 1 || used[0].Name != "toy" {
		t.Errorf("serves %+v", used)
	}
	defer n.Trainer.Programs.Close()
	n.Trainer.Programs = fedtest.Must(training.OpenPrograms(outside.Config{Command: wrong}, dir))
	nodetest.WantError(t, n.loadRelease(n.releasePath("toy")), "train.py differs")
}
