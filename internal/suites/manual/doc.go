// Package manual checks every code block of the manual without running it. CONTRIBUTING.md describes the markers.
package manual
