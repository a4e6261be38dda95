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

// wantEncoders starts downloading the text encoders that a job needs, and schedules background
// encoding of the table's texts. It is called once the job is known to match the node's data.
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
		// The error can be ignored here, because a later task of the job reports it.
		_, _ = embedding.Want(context.Background(), table, schema)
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
