// Package tutorial holds no code: its test follows templates/guides/tutorial.md as a reader would. It saves the files,
// runs the commands and compares their output with the page.
package tutorial
