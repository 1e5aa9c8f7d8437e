// Package manual checks every code block of the manual without running it. TESTING.md describes the markers.
package manual
