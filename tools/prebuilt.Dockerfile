# "make image" and "make release" use this file, which needs no other image. Its context holds the binary and an
# empty directory named data. The result must equal that of ../Dockerfile.

FROM scratch
COPY spoolraft /spoolraft
COPY --chown=65532:65532 data /data
USER 65532:65532
ENV SPOOLRAFT_DATA=/data TMPDIR=/data
VOLUME /data
EXPOSE 8080 8443 9324 7000 7946 7946/udp
HEALTHCHECK --interval=5s --timeout=5s --start-period=10s --retries=3 CMD ["/spoolraft", "healthcheck"]
ENTRYPOINT ["/spoolraft"]
CMD ["serve"]
