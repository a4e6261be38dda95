package coordinator

import (
	"choir.example/internal/job/tablespec"
	choirv1 "choir.example/proto/choir/v1"
)

// tableSettingsOf returns the table settings to store with a submitted job. A job can run without
// them, so they are dropped if they are too large.
func (c *Coordinator) tableSettingsOf(req *choirv1.SubmitJobRequest) []byte {
	if len(req.TableSettings) > tablespec.MaxBytes {
		return nil
	}
	return req.TableSettings
}
