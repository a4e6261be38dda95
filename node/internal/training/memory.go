package training

import "context"

// Claim waits until there is enough free memory for a task's model, and reserves that memory until
// done is called. If the model is too large ever to fit, Claim returns at once without reserving
// anything, and the later call to Check rejects the task.
func (w *Trainer) Claim(ctx context.Context, t Task) (done func(), _ error) {
	if !w.Examples.Budget().Explicit || t.Job == nil || t.Grouped {
		return func() {}, nil
	}
	needs, err := w.RequirementsOf(t)
	if err != nil || w.Examples.CheckModel(needs.memory, 0) != nil {
		return func() {}, nil
	}
	return w.Examples.Claim(ctx, needs.memory+w.Sessions.HeldBytes(t.Job.Name), nil)
}
