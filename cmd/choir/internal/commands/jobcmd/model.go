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

// modelCommand implements `choir job model`.
type modelCommand struct {
	client.ContextFlag
	cli.OutputFlag
	Name  string `arg:"" help:"The job's name." identifier:""`
	Round uint64 `help:"The round whose model to download. Default: the latest." placeholder:"N"`
	To    string `help:"File to write. Default: NAME-roundN.safetensors in the current directory." placeholder:"FILE" type:"path"`
	Force bool   `help:"Overwrite an existing file."`
}

// Help returns the detailed text for --help.
func (modelCommand) Help() string {
	return `Downloads the model that a training round produced. Use it for jobs that publish no release, or to
inspect a job that is still running. You can pass the file to choir model describe and choir model
export.

Example: choir job model kinds --to kinds.safetensors`
}

// Run fetches the model.
func (c *modelCommand) Run(ctx context.Context, t *cli.Terminal) error {
	if err := modelfile.CheckName(c.To, "safetensors"); err != nil {
		return err
	}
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
	if c.JSON() {
		return cli.PrintJSON(t.Out, map[string]any{"file": path, "job": s.Name, "round": r.Round,
			"bytes": len(body), "digest": hex.EncodeToString(r.Model)})
	}
	_, err = fmt.Fprintf(t.Out, "%s: job %s, round %d, %d bytes, digest %x\n", path, s.Name, r.Round,
		len(body), r.Model)
	return err
}

// findRoundWithModel returns the closed training round with the given number. The number 0 selects
// the latest such round.
func findRoundWithModel(s *choirv1.JobStatus, number uint64) (*choirv1.RoundStatus, error) {
	for _, r := range slices.Backward(s.Rounds) {
		if r.Kind != choirv1.RoundKind_ROUND_KIND_TRAIN || r.State != "closed" || number != 0 &&
			r.Round != number {
			continue
		}
		if r.Deleted {
			return nil, usererr.WithHint(fmt.Errorf("the model of round %d of job %s was deleted, because "+
				"the job keeps only its latest models",
				r.Round, s.Name), "use choir job keep to set how many models the job keeps")
		}
		return r, nil
	}
	hint := fmt.Sprintf("run choir job show %s --rounds to list its rounds", s.Name)
	if number == 0 {
		return nil, usererr.WithHint(fmt.Errorf("job %s has not completed a training round yet",
			s.Name), hint)
	}
	return nil, usererr.WithHint(fmt.Errorf("job %s has no completed training round %d",
		s.Name, number),
		hint)
}
