package nodecmd

import (
	"context"
	"fmt"
	"io"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/localnode"
	"choir.example/internal/present/advice"
	"choir.example/internal/present/format"
	"choir.example/node"
)

// addSchemaChanges adds the waiting table changes to a running node's status. The status must also
// work without coordinators, so it waits only briefly and ignores errors.
func addSchemaChanges(ctx context.Context, t *cli.Terminal, file localnode.File, s *node.Status) {
	if !s.Running {
		return
	}
	s.SchemaChanges, _ = localnode.SchemaChanges(ctx, t, file, 2*time.Second)
	for i := range s.SchemaChanges {
		s.SchemaChanges[i].Schema = nil
	}
}

func printSchemaChanges(out io.Writer, changes []node.SchemaChange, reader advice.Context) {
	for _, c := range changes {
		if c.Conflict != "" {
			fmt.Fprintf(out, "table %s conflicts with job %s: %s\n", format.OneLine(c.Table),
				format.OneLine(c.Job), format.OneLine(c.Conflict))
			continue
		}
		need := "a change to table"
		if c.New {
			need = "the new table"
		}
		fmt.Fprintf(out, "job %s needs %s %s; to review it, run %s\n", format.OneLine(c.Job), need,
			format.OneLine(c.Table), advice.Choir("data schema --accept").In(reader))
	}
}
