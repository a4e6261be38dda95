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

// wantEncoders has the node fetch the encoders of a job that its data suit, and then encode
// its texts in the background.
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
		_, _ = embedding.Want(context.Background(), table, schema) // a later task tells what is wrong
	}
}

// checkEncoders refuses a job while an encoder that the node wants for it is not usable. No task
// waits for a download, because other jobs would wait for that task.
func (w *Trainer) checkEncoders(job *Spec) error {
	if w.Encoders == nil {
		return nil
	}
	for _, digest := range w.Encoders.WantedBy(encodercache.Job(job.Name)) {
		if err := w.Encoders.Check(digest); errors.Is(err, encodercache.ErrMissing) {
			done, total := w.Encoders.Progress(digest)
			text := "the node fetches the job's encoder, and takes part afterwards"
			if total > 0 {
				text += fmt.Sprintf("; it has %s of %s", memory.FormatSize(done), memory.FormatSize(total))
			}
			return &refusal.Error{Text: text, Public: reasons.New(reasons.FetchesEncoder),
				Preparing: true}
		} else if err != nil {
			return err
		}
	}
	return nil
}
