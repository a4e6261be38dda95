package recurring

import (
	"regexp"
	"testing"

	"choir.example/internal/testutil/tier"
	"choir.example/privacy/seal"
)

// One shop raises its fares, so that no model fits all shops. The others follow a day later.
func TestStatusMonitorsAMaskedRegression(t *testing.T) {
	tier.Costly.Require(t)
	tell(t, 3, yearSchema("car, van"), "privacy: {updates: masked}", func(s *story) {
		s.sell("car", 22)
		s.pass()
		s.wantAlerts()
		screen := s.choir(seal.RoleOperator, "status")
		if !regexp.MustCompile(`RMSE [\d.]+ on (pooled )?validation rows`).MatchString(screen) {
			s.t.Error(screen)
		}
		for at, base := range []float64{28, 22, 22} {
			s.sellAt(at, "car", base, 1)
		}
		s.pass()
		s.says(s.choir(seal.RoleOperator, "status", "-o", "json"), `"kind":"quality"`)
		for range 4 {
			s.sell("car", 28)
			s.pass()
		}
		s.wantAlerts()
	})
}
