package jobcmd

import (
	"context"
	"encoding/hex"
	"fmt"
	"slices"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/modelfile"
	"choir.example/internal/rpc/jobwatch"
	"choir.example/internal/usererr"
	choirv1 "choir.example/proto/choir/v1"
)

// modelCommand is `choir job model`.
type modelCommand struct {
	client.ContextFlag
	cli.OutputFlag
	Name  string `arg:"" help:"The job's name." identifier:""`
	Round uint64 `help:"The round whose model to fetch. Default: the newest." placeholder:"N"`
	To    string `help:"File to write. Default: NAME-roundN.safetensors here." placeholder:"FILE" type:"path"`
	Force bool   `help:"Overwrite an existing file."`
}

// Help is the text of --help.
func (modelCommand) Help() string {
	return `Fetches the global model that a training round made. Use it for jobs that make no release, or to
look at a job that still runs. choir model describe and choir model export take the file.

Example: choir job model kinds --to kinds.safetensors`
}

// Run fetches the model.
func (c *modelCommand) Run(ctx context.Context, t *cli.Terminal) error {
	f, err := c.Open(t)
	if err != nil {
		return err
	}
	s, err := jobwatch.Get(ctx, f.Operators(), c.Name, 0)
	if err != nil {
		return client.JobError(c.Name, err)
	}
	r, err := findRoundWithModel(s, c.Round)
	if err != nil {
		return err
	}
	body, err := f.Blob(ctx, t, r.Model, "fetching "+c.Name)
	if err != nil {
		return err
	}
	path := c.To
	if path == "" {
		path = fmt.Sprintf("%s-round%d.safetensors", s.Name, r.Round)
	}
	if err := cli.WriteNew(path, body, c.Force); err != nil {
		return err
	}
	modelfile.WarnNotONNX(t, path)
	if c.JSON() {
		return cli.PrintJSON(t.Out, map[string]any{"file": path, "job": s.Name, "round": r.Round,
			"bytes": len(body), "digest": hex.EncodeToString(r.Model)})
	}
	_, err = fmt.Fprintf(t.Out, "%s: job %s, round %d, %d bytes, digest %x\n", path, s.Name, r.Round,
		len(body), r.Model)
	return err
}

// findRoundWithModel finds the closed training round with this number, or the newest one for 0.
func findRoundWithModel(s *choirv1.JobStatus, number uint64) (*choirv1.RoundStatus, error) {
	for _, r := range slices.Backward(s.Rounds) {
		if r.Kind != choirv1.RoundKind_ROUND_KIND_TRAIN || r.State != "closed" || number != 0 &&
			r.Round != number {
			continue
		}
		if r.Deleted {
			return nil, usererr.WithHint(fmt.Errorf("the model of round %d of job %s was deleted by retention",
				r.Round, s.Name), "choir job keep sets how many models are kept")
		}
		return r, nil
	}
	hint := fmt.Sprintf("choir job show %s lists its rounds", s.Name)
	if number == 0 {
		return nil, usererr.WithHint(fmt.Errorf("job %s has closed no training round yet", s.Name), hint)
	}
	return nil, usererr.WithHint(fmt.Errorf("job %s has closed no training round %d", s.Name, number),
		hint)
}
