#!/usr/bin/env bash
# kafka.sh [VERSION | oldest]
#
# Prints the directory with the jars of the Apache Kafka that tests and demos run: VERSION, else
# $REDELIVER_TEST_KAFKA_VERSION, else the pinned one. Maven fetches them into the user's cache directory on first use.
set -euo pipefail
cd "$(dirname "$0")/.."

pinned=4.4.0
oldest=3.9.1
version=${1:-${REDELIVER_TEST_KAFKA_VERSION:-$pinned}}
[ "$version" != oldest ] || version=$oldest
if [[ ! $version =~ ^[0-9]+\.[0-9]+\.[0-9]+$ ]]; then
	echo "\"$version\" is not a version of Kafka. Use one like $pinned, or \"oldest\"." >&2
	exit 1
fi
dir=${XDG_CACHE_HOME:-$HOME/.cache}/redeliver/kafka-$version

has_java() { java -version 2>&1 | grep -qE 'version "(2[5-9]|[3-9][0-9])'; }
has_tools() { has_java && { [ -d "$dir" ] || command -v mvn >/dev/null; }; }
if ! has_tools; then
	echo "The private Kafka needs Java 25 or later and Maven 3.10. Install them, and put them on PATH." >&2
	exit 1
fi

if [ ! -d "$dir" ]; then
	echo "fetching Kafka $version into $dir; this takes a minute, once" >&2
	mkdir -p "$(dirname "$dir")"
	work=$(mktemp -d "$dir.XXXXXX")
	trap 'rm -rf "$work"' EXIT
	# Kafka brings no logger, and would fail silently.
	cat >"$work/pom.xml" <<-POM
		<project>
		  <modelVersion>4.0.0</modelVersion>
		  <groupId>test</groupId><artifactId>kafka</artifactId><version>0</version>
		  <dependencies>
		    <dependency><groupId>org.apache.kafka</groupId><artifactId>kafka_2.13</artifactId><version>$version</version></dependency>
		    <dependency><groupId>org.slf4j</groupId><artifactId>slf4j-api</artifactId><version>1.7.36</version></dependency>
		    <dependency><groupId>org.slf4j</groupId><artifactId>slf4j-simple</artifactId><version>1.7.36</version></dependency>
		  </dependencies>
		</project>
	POM
	mvn -q -B -f "$work/pom.xml" org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies \
		-DincludeScope=runtime -DoutputDirectory="$work/kafka-$version" >"$work/log" 2>&1 || {
		cat "$work/log" >&2
		exit 1
	}
	# Another run may have been faster.
	mv "$work/kafka-$version" "$(dirname "$dir")" 2>/dev/null || [ -d "$dir" ]
fi
echo "$dir"
