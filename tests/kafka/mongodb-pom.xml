<!-- Debezium's MongoDB connector, whose latest release on Maven Central is older
     than the one in pom.xml. The two cannot share a class path. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>synod</groupId>
  <artifactId>debezium-mongodb</artifactId>
  <version>1</version>
  <dependencies>
    <dependency>
      <groupId>io.debezium</groupId><artifactId>debezium-connector-mongodb</artifactId>
      <version>3.6.1.Final</version>
    </dependency>
  </dependencies>
</project>
