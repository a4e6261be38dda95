package modelcmd

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"slices"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/encoderloader"
	"choir.example/cmd/choir/internal/modelfile"
	"choir.example/internal/data/schemas"
	"choir.example/internal/present/names"
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"
)

// pullCommand is `choir model pull`.
type pullCommand struct {
	releaseName
	cli.OutputFlag
	Variant string `help:"The variant: float32, int8, pruned-int8, student or student-int8. Default: int8 if the release has it, otherwise the first published variant." enum:"float32,int8,pruned-int8,student,student-int8," default:""`
	To      string `help:"File to write. Default: NAME-vVERSION-VARIANT.safetensors in the current directory." placeholder:"FILE" type:"path"`
	Force   bool   `help:"Overwrite an existing file."`
}

// Help returns the detailed text for --help.
func (pullCommand) Help() string {
	return `Writes a safetensors file whose metadata holds the schema and the statistics needed for
prediction. The file's digest matches the digest in the audit log. If a text column uses an encoder,
the file also embeds the encoder, and the digest covers the file without the encoder.

Example: choir model pull purchase`
}

// Run downloads a variant.
func (c *pullCommand) Run(ctx context.Context, t *cli.Terminal) error {
	if err := modelfile.CheckName(c.To, "safetensors"); err != nil {
		return err
	}
	f, r, err := c.get(ctx, t)
	if err != nil {
		return err
	}
	body, v, err := fetchVariant(ctx, t, f, r, cmp.Or(c.Variant, defaultVariant(r)))
	if err != nil {
		return err
	}
	if body, err = withEncoders(ctx, t, f, body); err != nil {
		return err
	}
	path := c.To
	if path == "" {
		path = fmt.Sprintf("%s-v%d-%s.safetensors", names.Display(r.Model), r.Version, v.Name)
	}
	if err := cli.WriteNew(path, body, c.Force); err != nil {
		return err
	}
	if c.JSON() {
		return cli.PrintJSON(t.Out, map[string]any{"file": path, "model": r.Model, "version": r.Version,
			"variant": v.Name, "bytes": len(body), "digest": hex.EncodeToString(v.Blob)})
	}
	_, err = fmt.Fprintf(t.Out, "%s: %s, release %d, %s, %d bytes, digest %x\n", path, r.Model,
		r.Version, v.Name, len(body), v.Blob)
	return err
}

// withEncoders downloads the text encoders that a model uses, and returns the model file with those
// encoders embedded. `head` is the model file without encoders.
func withEncoders(
	ctx context.Context, t *cli.Terminal, f *client.Federation, head []byte,
) ([]byte, error) {
	m, unknown := model.DecodeAny(head)
	// If the model cannot be decoded, return the file unchanged, because a newer version of choir
	// may be able to read it.
	if unknown != nil {
		return head, nil
	}
	var files encoderloader.Files
	if err := fetchEncoders(ctx, t, f, m.Schema, &files); err != nil {
		return nil, err
	}
	return files.Attach(head, m.Schema)
}

// fetchEncoders downloads the schema's text encoders from the coordinators and adds them to
// `files`.
func fetchEncoders(
	ctx context.Context, t *cli.Terminal, f *client.Federation, s *schemas.Schema,
	files *encoderloader.Files,
) error {
	return files.FetchMissing(s, func(c *schemas.Column) ([]byte, error) {
		id, err := hex.DecodeString(c.Digest)
		if err != nil {
			return nil, err
		}
		return f.Blob(ctx, t, id, "fetching "+c.Encoder)
	})
}

// defaultVariant returns the variant to download if the user names none. Like nodes, it prefers
// int8 to float32. If neither is published, it returns the first published variant.
func defaultVariant(r *choirv1.Release) string {
	var published []string
	for _, v := range r.Variants {
		if v.Published {
			published = append(published, v.Name)
		}
	}
	for _, name := range slices.Concat([]string{model.VariantInt8, model.VariantFloat32}, published) {
		if slices.Contains(published, name) {
			return name
		}
	}
	// No variant is published. Return float32 anyway, because the attempt to download it fails with
	// an error that explains why.
	return model.VariantFloat32
}
