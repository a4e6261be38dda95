package coordinator

import (
	"choir.example/internal/job/tablespec"
	"choir.example/internal/protocol"
	choirv1 "choir.example/proto/choir/v1"
)

// tableSettingsOf returns the table settings to store with a submitted job. A job can run without
// them, so they are dropped if the coordinators cannot store them.
func (c *Coordinator) tableSettingsOf(req *choirv1.SubmitJobRequest) []byte {
	if !protocol.TableSettings.In(c.replica.State().Speaks()) ||
		len(req.TableSettings) > tablespec.MaxBytes {
		return nil
	}
	return req.TableSettings
}
