# SPDX-License-Identifier: GPL-2.0
"""Uses libdrmaa through drmaa-python; see tests/net/jobs/drmaa-python.sh."""
import os
import time
from concurrent.futures import ThreadPoolExecutor

import drmaa
from drmaa import JobControlAction as Action, JobState as State, errors

WHOLE_NODE = f"--node n2 --cpus {len(os.sched_getaffinity(0))}"
session = drmaa.Session()


def template(script, **attributes):
    job = session.createJobTemplate()
    job.remoteCommand = "sh"
    job.args = ["-c", script]
    for name, value in attributes.items():
        setattr(job, name, value)
    return job


def submit(script, **attributes):
    return session.runJob(template(script, **attributes))


def until(condition):
    deadline = time.monotonic() + 120
    while not condition():
        assert time.monotonic() < deadline, "timed out"
        time.sleep(0.05)


def raises(error, text, call, *args, **attributes):
    try:
        call(*args, **attributes)
    except error as e:
        assert text in str(e), e
    else:
        raise AssertionError(f"no {error}")


def ticks():
    return os.path.getsize("ticks") if os.path.exists("ticks") else 0


session.initialize()
assert tuple(session.version) == (1, 0)

print("submit and wait")
os.mkdir("work")
with open("work/in", "w") as f:
    f.write("input")
job = submit("echo $(hostname) $(cat) $WORD $PWD; echo err >&2; exit 3", jobName="first", workingDirectory="work",
             jobEnvironment={"WORD": "word"}, inputPath=":in", outputPath=":out", errorPath=":$drmaa_wd_ph$/err",
             nativeSpecification="--node n3 --memory=1M")
info = session.wait(job)
assert job.startswith("first-") and info.hasExited and info.exitStatus == 3, info
assert open("work/out").read() == "n3 input word /share/work\n" and open("work/err").read() == "err\n"
raises(errors.InvalidJobException, "no such job", session.wait, job)

print("rejected jobs")
raises(errors.DeniedByDrmException, "can never start", submit, "", nativeSpecification="--cpus 60000")
raises(errors.DeniedByDrmException, "--detach", submit, "", nativeSpecification="--detach")
raises(errors.InvalidAttributeValueException, "options of ssi-run", submit, "", nativeSpecification="-l h=1")
raises(errors.InvalidAttributeValueException, "/no/such", submit, "", outputPath=":/no/such/file")
os.symlink("work/out", "link")
raises(errors.InvalidAttributeValueException, "symbolic link", submit, "", outputPath=":link")
raises(errors.InvalidArgumentException, "does not support", submit, "", startTime="12:00")

print("suspend, resume and terminate")
job = submit("while :; do echo >>ticks; sleep 0.01; done", nativeSpecification=WHOLE_NODE)
until(lambda: ticks() and session.jobStatus(job) == State.RUNNING)
raises(errors.ExitTimeoutException, "", session.wait, job, 1)
session.control(job, Action.SUSPEND)
assert session.jobStatus(job) == State.USER_SUSPENDED
before = ticks()
waiting = submit("touch waited", nativeSpecification=WHOLE_NODE)
assert session.jobStatus(waiting) == State.QUEUED_ACTIVE
raises(errors.SuspendInconsistentStateException, "not running", session.control, waiting, Action.SUSPEND)
session.control(waiting, Action.TERMINATE)
assert session.wait(waiting).wasAborted and not os.path.exists("waited")
assert ticks() == before
session.control(job, Action.RESUME)
until(lambda: ticks() > before)
session.control(job, Action.SUSPEND)
session.control(job, Action.TERMINATE)
until(lambda: session.jobStatus(job) == State.FAILED)
assert session.wait(job).terminatedSignal == "SIGKILL"

print("hold and release")
job = submit("true", jobSubmissionState=drmaa.JobSubmissionState.HOLD_STATE)
assert session.jobStatus(job) == State.USER_ON_HOLD
session.control(job, Action.RELEASE)
session.synchronize([job], session.TIMEOUT_WAIT_FOREVER, False)
assert session.jobStatus(job) == State.DONE and session.wait(session.JOB_IDS_SESSION_ANY).jobId == job

print("threads")
with ThreadPoolExecutor(4) as pool:
    assert list(pool.map(lambda n: session.wait(submit(f"exit {n}")).exitStatus, range(8))) == list(range(8))

print("a job outlives its session")
job = submit("sleep 1000")
session.exit()
session.initialize()
until(lambda: session.jobStatus(job) == State.RUNNING)
session.control(job, Action.TERMINATE)
session.exit()
