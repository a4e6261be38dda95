package modelcmd

import (
	"context"
	"encoding/hex"
	"fmt"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/modelfile"
)

// pullCommand is `choir model pull`.
type pullCommand struct {
	releaseName
	cli.OutputFlag
	Variant string `help:"The variant: ${enum}." enum:"float32,int8,pruned-int8,student,student-int8" default:"int8"`
	To      string `help:"File to write. Default: NAME-vVERSION-VARIANT.safetensors here." placeholder:"FILE" type:"path"`
	Force   bool   `help:"Overwrite an existing file."`
}

// Help is the text of --help.
func (pullCommand) Help() string {
	return `Writes a safetensors file. Its metadata hold the schema and the statistics that a prediction
needs. Its digest is the one in the audit log.

Example: choir model pull purchase --variant int8`
}

// Run fetches a variant.
func (c *pullCommand) Run(ctx context.Context, t *cli.Terminal) error {
	f, r, err := c.get(ctx, t)
	if err != nil {
		return err
	}
	body, v, err := fetchVariant(ctx, t, f, r, c.Variant)
	if err != nil {
		return err
	}
	path := c.To
	if path == "" {
		path = fmt.Sprintf("%s-v%d-%s.safetensors", r.Model, r.Version, v.Name)
	}
	if err := cli.WriteNew(path, body, c.Force); err != nil {
		return err
	}
	modelfile.WarnNotONNX(t, path)
	if c.JSON() {
		return cli.PrintJSON(t.Out, map[string]any{"file": path, "model": r.Model, "version": r.Version,
			"variant": v.Name, "bytes": len(body), "digest": hex.EncodeToString(v.Blob)})
	}
	_, err = fmt.Fprintf(t.Out, "%s: %s, release %d, %s, %d bytes, digest %x\n", path, r.Model,
		r.Version, v.Name, len(body), v.Blob)
	return err
}
