// Package doclint holds no code: its test checks the line width of the hand-written Markdown.
package doclint
