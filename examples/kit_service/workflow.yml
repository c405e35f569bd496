# A workflow of GitHub Actions for a project that has compose.yml in its root and Leveret's wheels in
# wheels/. The repository's variable LEVERET_IMAGE names the image in your registry.
name: tests
on: [push, pull_request]
permissions:
  contents: read
jobs:
  test:
    runs-on: ubuntu-latest
    env:
      LEVERET_IMAGE: ${{ vars.LEVERET_IMAGE }}
      LEVERET_KIT_URL: leveret://local-tests@127.0.0.1:20000
    steps:
      - uses: actions/checkout@v6
      - run: docker compose up --detach --wait
      - run: python3 -m venv env
      - run: env/bin/pip install --no-index --find-links wheels leveret
      - run: env/bin/pip install pytest pytest-xdist --requirement requirements.txt
      - run: env/bin/pytest --numprocesses auto
