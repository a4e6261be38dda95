// Package promrules contains tests only. They check the alert rules and the dashboard in
// deploy/monitoring with Prometheus' own parsers. It is a separate module so that no other module
// inherits Prometheus' dependencies.
package promrules
