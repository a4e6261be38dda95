package training

import (
	"context"
	"errors"
	"fmt"

	"choir.example/internal/data/schemas"
	"choir.example/internal/platform/memory"
	"choir.example/internal/reasons"
	"choir.example/node/internal/embedding"
	"choir.example/node/internal/encodercache"
	"choir.example/node/internal/refusal"
)

// wantEncoders starts downloading the encoders of a job that matches the node's data, and schedules
// background encoding of the table's texts.
func (w *Trainer) wantEncoders(job *Spec, schema *schemas.Schema) {
	if w.Encoders == nil {
		return
	}
	digests := encodercache.Digests(schema)
	w.Encoders.Want(encodercache.Job(job.Name), digests...)
	if len(digests) == 0 {
		return
	}
	if table, err := w.table(schema); err == nil && !embedding.IsWanted(table, schema) {
		_, _ = embedding.Want(context.Background(), table, schema) // a later task reports any error
	}
}

// checkEncoders returns an error while an encoder that a job needs is not ready. Tasks never wait
// for a download, because that would block other jobs.
func (w *Trainer) checkEncoders(job *Spec) error {
	if w.Encoders == nil {
		return nil
	}
	for _, digest := range w.Encoders.WantedBy(encodercache.Job(job.Name)) {
		if err := w.Encoders.Check(digest); errors.Is(err, encodercache.ErrMissing) {
			done, total := w.Encoders.Progress(digest)
			text := "the node is downloading the job's encoder and will participate when the download is " +
				"complete"
			if total > 0 {
				text += fmt.Sprintf("; %s of %s downloaded", memory.FormatSize(done), memory.FormatSize(total))
			}
			return &refusal.Error{Text: text, Public: reasons.New(reasons.FetchesEncoder),
				Preparing: true}
		} else if err != nil {
			return err
		}
	}
	return nil
}
