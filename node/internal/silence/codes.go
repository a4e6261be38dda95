package silence

import (
	choirv1 "choir.example/proto/choir/v1"
)

// dailyCodes holds the alert codes about models. They are stored, so that a restart cannot change
// them a second time in one day.
type dailyCodes struct {
	Day   uint32      `json:"day"` // UTC days since 1970
	Codes []modelCode `json:"codes,omitempty"`
}

type modelCode struct {
	Code  string `json:"code"`
	Model string `json:"model"`
}

// ModelCodes returns the codes that RenewModelCodes stored last.
func (r *Record) ModelCodes() (all []*choirv1.AlertCode) {
	for _, c := range r.current().Daily.Codes {
		all = append(all, &choirv1.AlertCode{Code: c.Code, Subject: c.Model})
	}
	return all
}

// RenewModelCodes stores the result of `find`, unless it has done so today. Only one goroutine may
// call it.
func (r *Record) RenewModelCodes(today uint32, find func() []*choirv1.AlertCode) error {
	daily := r.current().Daily
	switch {
	case today > daily.Day:
		daily.Codes = nil
		for _, c := range find() {
			daily.Codes = append(daily.Codes, modelCode{c.Code, c.Subject})
		}
	case today+1 >= daily.Day:
		return nil
	}
	// If the clock was days ahead, only the day is corrected, and the codes change tomorrow.
	daily.Day = today
	r.mu.Lock()
	defer r.mu.Unlock()
	next := r.saved
	next.Daily = daily
	return r.save(next)
}
