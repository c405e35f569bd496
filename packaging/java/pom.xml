<?xml version="1.0" encoding="UTF-8"?>
<!-- This file describes the jar for Maven's repository. java_package.py builds the jar. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>leveret</groupId>
  <artifactId>leveret</artifactId>
  <version>@VERSION@</version>
  <name>Leveret</name>
  <description>A message broker for AMQP 0-9-1, and a fresh one for each test</description>
  <licenses>
    <license>
      <name>Apache-2.0</name>
    </license>
  </licenses>
</project>
