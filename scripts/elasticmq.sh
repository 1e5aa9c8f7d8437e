#!/usr/bin/env bash
# elasticmq.sh
#
# Prints the directory with the jars of ElasticMQ, an SQS server on which test-full runs some tests. Maven fetches them
# into the user's cache directory on first use.
set -euo pipefail

version=1.7.1
dir=${XDG_CACHE_HOME:-$HOME/.cache}/redeliver/elasticmq-$version

if [ ! -d "$dir" ]; then
	if ! command -v javac >/dev/null || ! command -v mvn >/dev/null; then
		echo "ElasticMQ needs a JDK 25 or later and Maven 3.10. Install them, and put them on PATH." >&2
		exit 1
	fi
	echo "fetching ElasticMQ $version into $dir, once" >&2
	mkdir -p "$(dirname "$dir")"
	work=$(mktemp -d "$dir.XXXXXX")
	trap 'rm -rf "$work"' EXIT
	cat >"$work/pom.xml" <<-POM
		<project>
		  <modelVersion>4.0.0</modelVersion>
		  <groupId>test</groupId><artifactId>elasticmq</artifactId><version>0</version>
		  <dependencies>
		    <dependency><groupId>org.elasticmq</groupId><artifactId>elasticmq-rest-sqs_2.13</artifactId><version>$version</version></dependency>
		  </dependencies>
		</project>
	POM
	mvn -q -B -f "$work/pom.xml" org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies \
		-DincludeScope=runtime -DoutputDirectory="$work/elasticmq-$version" >&2
	# Another run may have been faster.
	mv "$work/elasticmq-$version" "$(dirname "$dir")" 2>/dev/null || [ -d "$dir" ]
fi
echo "$dir"
